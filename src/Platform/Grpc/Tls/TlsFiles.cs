namespace Membership.Grpc.Tls;

/// <summary>
/// The paths of the three PEM files that one side of a mutual TLS connection needs: trusted CA certificates, its certificate and its key.
/// </summary>
public sealed record TlsFiles
{
    /// <summary>The environment variable that sets <see cref="Authorities"/> for <c>mbr</c> and the SDK.</summary>
    public const string AuthoritiesVariable = "MBR_TLS_CA";

    /// <summary>The environment variable that sets <see cref="Certificate"/>.</summary>
    public const string CertificateVariable = "MBR_TLS_CERT";

    /// <summary>The environment variable that sets <see cref="Key"/>.</summary>
    public const string KeyVariable = "MBR_TLS_KEY";

    /// <summary>
    /// The file with the CA certificates that are trusted to sign the peer's certificate. It must include the self-signed root. No other
    /// CAs are trusted.
    /// </summary>
    public required string Authorities { get; init; }

    /// <summary>The file with the local certificate, followed by any intermediate CA certificates.</summary>
    public required string Certificate { get; init; }

    /// <summary>
    /// The file with the private key of the local certificate, with mode 0600, 0400 or 0440. A client also accepts any read-only file, such
    /// as a Kubernetes Secret.
    /// </summary>
    public required string Key { get; init; }

    /// <summary>
    /// Reads the paths from <see cref="AuthoritiesVariable"/>, <see cref="CertificateVariable"/> and <see cref="KeyVariable"/>. Returns
    /// null unless all three are set.
    /// </summary>
    public static TlsFiles? FromEnvironment(Func<string, string?> environment)
    {
        ArgumentNullException.ThrowIfNull(environment);
        string?[] named = [environment(AuthoritiesVariable), environment(CertificateVariable), environment(KeyVariable)];
        return named is [{ Length: > 0 } authorities, { Length: > 0 } certificate, { Length: > 0 } key]
            ? new TlsFiles { Authorities = authorities, Certificate = certificate, Key = key }
            : null;
    }

    internal IEnumerable<string> AllPaths => [Authorities, Certificate, Key];
}

/// <summary>Thrown when a certificate or key file cannot be used. The message gives the file and the remedy.</summary>
public sealed class TlsFileException(string file, string message, Exception? innerException = null) : IOException(message, innerException)
{
    /// <summary>The path of the file that needs to be corrected.</summary>
    public string File { get; } = file;
}
