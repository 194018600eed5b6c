using Membership.Links;
using Membership.Settings.Enrollment;

namespace Membership.Configuration;

/// <summary>The settings that replace the certificate files for a witness that joined with <c>mbr cluster join</c>.</summary>
/// <param name="Fingerprint">The fingerprint of the witness's public key.</param>
/// <param name="KeyId">The cluster key from which the nodes derive the CA that the witness trusts.</param>
public sealed record WitnessEnrollment(string Fingerprint, byte KeyId)
{
    private const string Remedy = "mbr cluster invite --witness writes this line.";

    /// <summary>Reads the settings from <c>quorum.witness</c>. Returns null if that section uses certificate files.</summary>
    public static WitnessEnrollment? Read(YamlMapBinder witness)
    {
        if (witness.Find("fingerprint") is null && witness.Find("key_id") is null) return null;
        witness.Require("fingerprint", Remedy);
        witness.Require("key_id", Remedy);
        foreach (var key in (string[])["ca_file", "certificate_file", "key_file"])
        {
            if (witness.Find(key) is not null)
                witness.AddError(key, "conflicts with fingerprint and key_id, which replace the certificate files. Delete the line.");
        }

        const string Form = "64 lower-case hexadecimal digits";
        var fingerprint = witness.ReadString("fingerprint", Form, Remedy);
        if (fingerprint is not null && !PinnedTls.IsFingerprint(fingerprint))
            witness.AddError("fingerprint", $"is {Printable.Quote(fingerprint)}, but must be {Form}. {Remedy}");
        return new WitnessEnrollment(fingerprint ?? "", (byte)witness.ReadNumber("key_id", 1));
    }

    /// <summary>Returns an error if the content of a key file lacks the key that the witness depends on; otherwise null.</summary>
    public ConfigurationError? CheckKeys(string keyFile, IEnumerable<ClusterKey> keys) =>
        keys.Any(key => key.Id == KeyId) ? null : new ConfigurationError(
            keyFile, 0, 0, "",
            $"does not contain key {KeyId}, with which the nodes authenticate to the witness. Keep that key as accepted until "
            + "the witness has joined again: mbr cluster invite --witness");
}
