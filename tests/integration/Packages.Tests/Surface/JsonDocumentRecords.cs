using System.ComponentModel.DataAnnotations;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>Reads the keys of every JSON document that <c>mbr</c> can print from the records that implement <c>IJsonDocument</c>.</summary>
internal static class JsonDocumentRecords
{
    /// <summary>Returns one line per document, with its space-separated paths, such as <c>.nodes[].id:number</c>.</summary>
    public static IEnumerable<string> Describe(Assembly mbr)
    {
        var contract = mbr.GetTypes().Single(type => type.Name == "IJsonDocument");
        foreach (var record in mbr.GetTypes().Where(type => type.IsClass && type.IsAssignableTo(contract)))
        {
            var serializer = Assert.IsType<JsonTypeInfo>(
                contract.GetProperties().Single().GetValue(RuntimeHelpers.GetUninitializedObject(record)), exactMatch: false);

            // A record that inherited the serializer of its base would lose its own keys.
            Assert.Equal(record, serializer.Type);
            Assert.Same(JsonNamingPolicy.SnakeCaseLower, serializer.Options.PropertyNamingPolicy);
            yield return string.Join(' ', DescribeKeys(record, "").Order(StringComparer.Ordinal));
        }
    }

    private static IEnumerable<string> DescribeKeys(Type record, string parent) =>
        record.GetProperties(BindingFlags.Public | BindingFlags.Instance).SelectMany(property => DescribeKey(property, parent));

    private static IEnumerable<string> DescribeKey(PropertyInfo property, string parent)
    {
        var omitted = property.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition;
        if (omitted == JsonIgnoreCondition.Always) return [];
        var (type, name) = (property.PropertyType, property.GetCustomAttribute<JsonPropertyNameAttribute>()?.Name);
        var path = $"{parent}.{name ?? JsonNamingPolicy.SnakeCaseLower.ConvertName(property.Name)}";
        var values = property.GetCustomAttribute<AllowedValuesAttribute>()?.Values ?? [];
        var facts = DescribeValue(Nullable.GetUnderlyingType(type) ?? type, path).Concat(values.Select(value => $"{path}={value}"));

        // This fact means that the key is present even when it has no value.
        return omitted is null && (!type.IsValueType || Nullable.GetUnderlyingType(type) is not null)
            ? facts.Append($"{path}:null")
            : facts;
    }

    private static IEnumerable<string> DescribeValue(Type type, string path) => type switch
    {
        _ when type == typeof(string) || type == typeof(DateTime) || type == typeof(DateTimeOffset) => [$"{path}:string"],
        _ when type == typeof(bool) => [$"{path}:boolean"],
        _ when type == typeof(ReadOnlyMemory<byte>) => [$"{path}:base64string"],
        { IsPrimitive: true } => [$"{path}:number"],
        { IsInterface: true, GenericTypeArguments: [var item] } => [$"{path}:array", .. DescribeValue(item, $"{path}[]")],
        { IsInterface: true, GenericTypeArguments: [_, var value] } => [$"{path}:object", .. DescribeValue(value, $"{path}.*")],
        { IsClass: true, Assembly.FullName: { } assembly } when assembly.StartsWith("mbr,", StringComparison.Ordinal) =>
            [$"{path}:object", .. DescribeKeys(type, path)],
        _ => throw new NotSupportedException($"{path} has the type {type}, whose JSON form this test does not know"),
    };
}
