using System.Text.Json.Nodes;

namespace Membership.Configuration;

/// <summary>Parses the keys <c>user</c> and <c>group</c>. The keeper looks the accounts up, because each node has its own.</summary>
internal static class AccountSettingsReader
{
    private const int NameLengthMax = 256;

    private static readonly string[] Keys = ["user", "group"];

    /// <summary>Adds the keys that the map has to the keeper's settings.</summary>
    public static void Read(YamlMapBinder map, JsonObject settings)
    {
        foreach (var key in Keys)
        {
            var (form, remedy) = ($"the name or numeric id of a {key}", $"Example: {key}: www-data.");
            if (map.ReadString(key, form, remedy) is not { } name) continue;
            var isName = name.Length is >= 1 and <= NameLengthMax && name[0] != '-'
                && name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_' or '@' or '$' or '\\');
            if (!isName) map.AddError(key, $"is {Printable.Quote(name)}, but must be {form}. {remedy}");
            settings[key] = name;
        }
    }
}
