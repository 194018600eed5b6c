using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Keeper.Resources;

/// <summary>Deserializes and validates a resource's JSON settings, reporting errors as messages for the operator.</summary>
/// <param name="resourceKind">The kind of resource to name in error messages, such as <c>process</c>.</param>
internal sealed class SettingsReader(string resourceKind)
{
    /// <exception cref="ResourceException">The JSON does not match the settings of this resource type.</exception>
    public T Read<T>(string text, JsonTypeInfo<T> type)
    {
        try
        {
            return JsonSerializer.Deserialize(text, type) ?? throw new JsonException("expected an object, not null");
        }
        catch (JsonException e)
        {
            throw new ResourceException($"cannot parse the {resourceKind} settings: {e.Message}");
        }
    }

    /// <exception cref="ResourceException">The condition is false.</exception>
    public void Require(bool condition, string rule)
    {
        if (!condition) throw new ResourceException($"invalid {resourceKind} settings: {rule}");
    }

    /// <exception cref="ResourceException">A variable or argument cannot be passed to a program.</exception>
    public void RequireValidForExec(IReadOnlyDictionary<string, string>? environment, IEnumerable<string> texts)
    {
        var variables = environment ?? new Dictionary<string, string>();
        Require(
            variables.Keys.All(name => name.Length > 0 && !name.Contains('=')),
            "environment variable names must not be empty or contain '='");
        Require(
            texts.Concat(variables.Keys).Concat(variables.Values).All(value => value is not null && !value.Contains('\0')),
            "values must not be null or contain a NUL character");
    }
}
