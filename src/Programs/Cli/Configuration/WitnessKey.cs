using System.Globalization;
using System.Text;
using Membership.Changes.Editing;
using Membership.Configuration;

namespace Membership.Cli.Configuration;

/// <summary>Reads and edits the key with which the nodes authenticate to a witness that joined by invitation.</summary>
internal static class WitnessKey
{
    /// <summary>Returns the witness of a configuration file, or null if the file has none or is invalid.</summary>
    public static WitnessConfiguration? ReadWitness(string path, byte[] content) =>
        ConfigurationReader.Read(path, content, null).Configuration?.Quorum.Witness;

    /// <summary>Returns the text of a configuration file with another key.</summary>
    public static string Set(string path, string text, int keyId) => new YamlEditor(path, text)
        .With(["quorum", "witness", "key_id"], YamlEditor.CreateScalar(keyId.ToString(CultureInfo.InvariantCulture))).Text;

    /// <summary>Returns an earlier file with the key that the same witness has now, because it no longer trusts the earlier one.</summary>
    /// <param name="installed">The content of the installed version, or null if it is unknown.</param>
    public static byte[] KeepPresent(string path, byte[] earlier, byte[]? installed) =>
        installed is not null && ReadWitness(path, installed)?.Enrollment is { } now && ReadWitness(path, earlier)?.Enrollment is { } before
        && before.Fingerprint == now.Fingerprint && before.KeyId != now.KeyId
            ? Encoding.UTF8.GetBytes(Set(path, DurableFile.Decode(earlier), now.KeyId))
            : earlier;
}
