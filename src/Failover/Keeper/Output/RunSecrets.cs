using Membership.Keeper.Fencing;
using Membership.Keeper.Ocf;
using Membership.Settings;
using Membership.Settings.Agents;

namespace Membership.Keeper.Output;

/// <summary>Lists the secrets that the programs of a resource receive.</summary>
internal static class RunSecrets
{
    /// <summary>Returns the passwords in the settings, and the present content of the secret files that they name.</summary>
    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public static List<string> Read(ResourceDescriptor type, string settings)
    {
        var agent = type is ResourceDescriptor<OcfSettings> ? OcfSettingsRules.Parse(settings) : null;
        List<string> files = [.. agent?.SecretFiles?.Values ?? []];
        if (type is ResourceDescriptor<PostgresSettings>) files.Add(PostgresSettings.Parse(settings).SecretFile);
        return
        [
            .. SecretFile.ReadUsable(files),
            .. Read(settings),
            .. agent?.Parameters?.Values.Where(static value => OcfParameters.IsSecret("", value)) ?? [],
        ];
    }

    /// <summary>Returns those that settings of any type, or a command, contain or refer to.</summary>
    public static List<string> Read(string settings) =>
        [.. SecretFile.ReadUsable(SecretReferences.ListFiles(settings)), .. RepeatedSecrets.List(settings)];
}
