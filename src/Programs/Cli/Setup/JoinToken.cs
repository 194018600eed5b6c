using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Membership.Settings;

namespace Membership.Cli.Setup;

/// <summary>The text that an operator carries from <c>mbr cluster invite</c> to <c>mbr cluster join</c>.</summary>
/// <param name="IsWitness">Whether the invitation is for a witness. The inviting side does not rely on this field.</param>
/// <param name="Address">The address on which the invitation listens.</param>
/// <param name="Fingerprint">The fingerprint of the invitation's TLS key, which authenticates the cluster.</param>
/// <param name="Secret">The random bytes that authenticate the joining host.</param>
internal sealed record JoinToken(bool IsWitness, LinkAddress Address, string Fingerprint, byte[] Secret)
{
    public const int SecretBytes = 16;
    public const int LengthMax = 512;

    private const string Prefix = "mbr1_";
    private const int SecretOffset = 1 + SHA256.HashSizeInBytes;
    private const int AddressOffset = SecretOffset + SecretBytes;

    /// <summary>The checksum keeps a copying error from sending the connection to another host.</summary>
    private const int ChecksumBytes = 4;

    /// <summary>Parses the result of <see cref="Format"/>. The error does not repeat the text.</summary>
    public static JoinToken Parse(string text)
    {
        var trimmed = text.AsSpan().Trim();
        var isEncoded = trimmed.Length <= LengthMax && trimmed.StartsWith(Prefix, StringComparison.Ordinal)
            && Base64Url.IsValid(trimmed[Prefix.Length..]);
        var bytes = isEncoded ? Base64Url.DecodeFromChars(trimmed[Prefix.Length..]) : [];
        return bytes is [0 or 1, ..] && bytes.Length > AddressOffset + ChecksumBytes
            && bytes.AsSpan().EndsWith(ComputeChecksum(bytes.AsSpan(..^ChecksumBytes)))
            && LinkAddress.TryParse(Encoding.ASCII.GetString(bytes.AsSpan(AddressOffset..^ChecksumBytes)), out var address)
                ? new(bytes[0] == 1, address, Convert.ToHexStringLower(bytes.AsSpan(1..SecretOffset)), bytes[SecretOffset..AddressOffset])
                : throw new CliException(ErrorCatalogue.MalformedToken);
    }

    /// <summary>Returns the token as one word that needs no quoting in a shell.</summary>
    public string Format()
    {
        byte[] body =
            [Convert.ToByte(IsWitness), .. Convert.FromHexString(Fingerprint), .. Secret, .. Encoding.ASCII.GetBytes(Address.ToString())];
        return Prefix + Base64Url.EncodeToString([.. body, .. ComputeChecksum(body)]);
    }

    private static byte[] ComputeChecksum(ReadOnlySpan<byte> body) => SHA256.HashData(body)[..ChecksumBytes];
}
