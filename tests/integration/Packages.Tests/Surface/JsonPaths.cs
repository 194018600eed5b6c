using System.Text.Json;

namespace Membership.Packages.Tests.Surface;

/// <summary>Reduces JSON output to its keys and value types.</summary>
internal static class JsonPaths
{
    /// <summary>
    /// Runs a command line and returns its exit code and every path in the JSON lines that it prints. Each entry starts with the command
    /// line.
    /// </summary>
    public static IEnumerable<string> FromCommand(string folder, string commandLine) =>
        FromResult(commandLine, ProgramsUnderTest.Run(folder, commandLine));

    /// <summary>Like <see cref="FromCommand"/>, for a command line that has already run.</summary>
    public static IEnumerable<string> FromResult(string commandLine, (int Code, string Output, string Error) result)
    {
        var (code, output, error) = result;
        return $"{output}\n{error}".Split('\n').Where(line => line.StartsWith('{'))
            .SelectMany(line => ListPaths(JsonElement.Parse(line), "")).Append($"exits {code}").Select(fact => $"{commandLine} -> {fact}");
    }

    // A key's type is a separate entry, so that a key that was null in the baseline may now have a value.
    private static IEnumerable<string> ListPaths(JsonElement element, string path) => element.ValueKind switch
    {
        JsonValueKind.Object => element.EnumerateObject()
            .SelectMany(key => ListPaths(key.Value, $"{path}.{key.Name}").Append($"{path}.{key.Name}")),
        JsonValueKind.Array => element.EnumerateArray().SelectMany(item => ListPaths(item, $"{path}[]")),
        JsonValueKind.Null => [],
        JsonValueKind.String => [$"{path}:string"],
        JsonValueKind.Number => [$"{path}:number"],
        _ => [$"{path}:boolean"],
    };
}
