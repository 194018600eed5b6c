using System.Text.RegularExpressions;
using Membership.Settings;

namespace Membership.Import;

/// <summary>Builds per-node fence devices from imported device definitions. Each distinct secret is assigned to one file.</summary>
internal sealed partial class FenceDeviceBuilder
{
    private readonly Dictionary<string, ImportedSecret> _secrets = new(StringComparer.Ordinal);

    /// <summary>Returns whether a parameter is a secret that must be kept out of the world-readable configuration file.</summary>
    public static bool IsSecret(string key, string value) => FenceAgents.IsSecretParameter(key) || UrlWithPasswordPattern().IsMatch(value);

    /// <summary>Builds the fence device entry for one node.</summary>
    /// <param name="definition">The imported device definition.</param>
    /// <param name="plug">The plug that selects the node, if the device serves several nodes.</param>
    public ImportedFenceDevice Build(FenceDeviceDefinition definition, string plug)
    {
        IReadOnlyList<(string Key, string Value)> all = definition.PlugParameter is { } key
            ? [.. definition.Parameters, (key, plug)]
            : definition.Parameters;
        return new ImportedFenceDevice(definition.Origin, definition.Agent, [.. all.Where(static each => !IsSecret(each.Key, each.Value))])
        {
            Secrets =
                [.. all.Where(static each => IsSecret(each.Key, each.Value)).Select(each => (each.Key, GetOrAddSecretFile(each.Value)))],
            PowerOffTimeout = definition.PowerOffTimeout,
            StaysOffAfterFencing = definition.StaysOffAfterFencing,
        };
    }

    private ImportedSecret GetOrAddSecretFile(string value)
    {
        if (!_secrets.TryGetValue(value, out var secret))
            _secrets[value] = secret = new ImportedSecret($"fence-{_secrets.Count + 1}.secret", value);
        return secret;
    }

    [GeneratedRegex("://[^/:@]*:[^/@]*@")]
    private static partial Regex UrlWithPasswordPattern();
}
