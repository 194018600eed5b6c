using System.Text.Json;
using Membership.Keeper.Fencing;
using Membership.Settings;
using Membership.Settings.Agents;

namespace Membership.Keeper.Output;

/// <summary>Lists the secrets that the programs of a resource receive.</summary>
internal static class RunSecrets
{
    /// <summary>Returns the passwords in the settings, and the present content of the secret files that they name.</summary>
    /// <param name="settings">Valid settings of a resource of any type.</param>
    public static List<string> Read(string settings)
    {
        using var document = JsonDocument.Parse(settings);
        var root = document.RootElement;
        string[] files = [.. SecretReferences.ListFiles(settings), .. ListValues(root, "secret_file"), .. ListValues(root, "secret_files")];
        return
        [
            .. SecretFile.ReadUsable(files),
            .. RepeatedSecrets.List(settings),
            .. ListValues(root, "parameters").Where(static value => OcfParameters.IsSecret("", value)),
        ];
    }

    /// <summary>Returns the value of a key, or all its values if it is a map.</summary>
    private static IEnumerable<string> ListValues(JsonElement settings, string key) =>
        !settings.TryGetProperty(key, out var value) ? [] : value.ValueKind switch
        {
            JsonValueKind.String => [value.ToString()],
            JsonValueKind.Object => value.EnumerateObject().Select(static entry => entry.Value.ToString()),
            _ => [],
        };
}
