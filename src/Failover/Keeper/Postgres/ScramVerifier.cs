using System.Buffers.Text;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Membership.Keeper.Postgres;

/// <summary>
/// Hashes a password as PostgreSQL stores it (RFC 7677), so that the password itself is never sent to the server or logged.
/// </summary>
internal static class ScramVerifier
{
    private const int Iterations = 4096;
    private const int SaltBytes = 16;

    /// <exception cref="ResourceException">The password is not printable ASCII, which clients would normalize first.</exception>
    public static string Create(string password)
    {
        if (password.Length == 0 || password.AsSpan().ContainsAnyExceptInRange(' ', '~'))
            throw new ResourceException("the replication password must consist of printable ASCII characters");
        return Create(password, RandomNumberGenerator.GetBytes(SaltBytes), Iterations);
    }

    /// <summary>Returns false also for a password that is stored in another form.</summary>
    public static bool Matches(string verifier, string password) =>
        verifier.Split('$', ':') is ["SCRAM-SHA-256", var count, var salt, _, _] && Base64.IsValid(salt)
        && int.TryParse(count, CultureInfo.InvariantCulture, out var iterations) && iterations > 0
        && Create(password, Convert.FromBase64String(salt), iterations) == verifier;

    private static string Create(string password, byte[] salt, int iterations)
    {
        var key = Rfc2898DeriveBytes.Pbkdf2(
            Encoding.ASCII.GetBytes(password), salt, iterations, HashAlgorithmName.SHA256, SHA256.HashSizeInBytes);
        var (stored, server) = (SHA256.HashData(HMACSHA256.HashData(key, "Client Key"u8)), HMACSHA256.HashData(key, "Server Key"u8));
        return string.Create(
            CultureInfo.InvariantCulture,
            $"SCRAM-SHA-256${iterations}:{Convert.ToBase64String(salt)}${Convert.ToBase64String(stored)}:{Convert.ToBase64String(server)}");
    }
}
