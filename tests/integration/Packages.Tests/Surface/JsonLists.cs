using System.Text.Json;

namespace Membership.Packages.Tests.Surface;

/// <summary>Makes the lists in two JSON documents comparable.</summary>
internal static class JsonLists
{
    /// <summary>Returns one line for each item of a list, with the values of the given keys.</summary>
    public static List<string> Describe(JsonElement document, string list, string[] keys) =>
        [.. document.GetProperty(list).EnumerateArray().Select(each => string.Join(' ', keys.Select(each.GetProperty)))];
}
