using System.Text.Json;

namespace Membership.Packages.Tests.Surface;

/// <summary>Reduces JSON output to its keys and value types.</summary>
internal static class JsonPaths
{
    /// <summary>The exit code of a command line, and every path in the JSON lines that it prints, each after the command line.</summary>
    public static IEnumerable<string> OfCommand(string folder, string commandLine)
    {
        var (code, output, error) = Product.Run(folder, commandLine);
        return $"{output}\n{error}".Split('\n').Where(line => line.StartsWith('{'))
            .SelectMany(line => Of(JsonElement.Parse(line), "")).Append($"exits {code}").Select(fact => $"{commandLine} -> {fact}");
    }

    // The type is a line of its own, so that a key that was null may have a value.
    private static IEnumerable<string> Of(JsonElement element, string path) => element.ValueKind switch
    {
        JsonValueKind.Object => element.EnumerateObject()
            .SelectMany(key => Of(key.Value, $"{path}.{key.Name}").Append($"{path}.{key.Name}")),
        JsonValueKind.Array => element.EnumerateArray().SelectMany(item => Of(item, $"{path}[]")),
        JsonValueKind.Null => [],
        JsonValueKind.String => [$"{path}:string"],
        JsonValueKind.Number => [$"{path}:number"],
        _ => [$"{path}:boolean"],
    };
}
