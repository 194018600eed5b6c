using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Membership.Grpc.Tls;

/// <summary>
/// The loaded credentials for one side of mutual TLS: the local certificate with its key, and the trusted CA certificates.
/// </summary>
/// <remarks>
/// On Linux, the options allow only TLS 1.3. Session resumption is disabled, so every handshake validates the certificate, and validation
/// makes no network requests. Thread-safe.
/// </remarks>
public sealed class TlsIdentity
{
    /// <summary>The maximum size of a PEM file in bytes.</summary>
    private const int FileBytesMax = 1 << 20;

    private readonly X509Certificate2Collection _authorities;
    private readonly SslStreamCertificateContext _context;

    private TlsIdentity(X509Certificate2 certificate, X509Certificate2Collection chain, X509Certificate2Collection authorities)
    {
        Certificate = certificate;
        _authorities = authorities;
        _context = SslStreamCertificateContext.Create(certificate, chain, offline: true);
        ExpiresAt = authorities.Concat(chain).Append(certificate).Min(each => each.NotAfter).ToUniversalTime();
    }

    /// <summary>The local certificate.</summary>
    public X509Certificate2 Certificate { get; }

    /// <summary>The earliest expiry time, in UTC, among the local certificate, its intermediates and the trusted CA certificates.</summary>
    public DateTime ExpiresAt { get; }

    /// <summary>Loads the CA, certificate and key files.</summary>
    /// <exception cref="TlsFileException">One of the files cannot be used.</exception>
    public static TlsIdentity Load(TlsFiles files) => Load(files, isClient: false);

    /// <summary>Wraps a client's certificate objects.</summary>
    /// <exception cref="AuthenticationException">The certificates cannot be used.</exception>
    internal static TlsIdentity FromCertificates(TlsCertificates certificates)
    {
        if (!certificates.Certificate.HasPrivateKey)
            throw new AuthenticationException($"the client certificate {certificates.Certificate.Subject} has no private key");
        if (!certificates.Authorities.Any(IsSelfIssued))
            throw new AuthenticationException($"{nameof(TlsCertificates.Authorities)} contains no self-signed root CA certificate");
        return new TlsIdentity(certificates.Certificate, certificates.Intermediates, certificates.Authorities);
    }

    internal static TlsIdentity Load(TlsFiles files, bool isClient)
    {
        ArgumentNullException.ThrowIfNull(files);
        var authorities = ReadCertificates(files.Authorities);
        if (!authorities.Any(IsSelfIssued))
            throw new TlsFileException(
                files.Authorities,
                $"{files.Authorities}: contains only intermediate CA certificates, so no certificate can be verified. "
                + $"Add the self-signed root CA certificate.");
        var chain = ReadCertificates(files.Certificate);
        var key = ReadPemFile(files.Key);
        PrivateKeyPermissions.Check(files.Key, acceptsReadOnly: isClient);
        try
        {
            var certificate = X509Certificate2.CreateFromPem(ReadPemFile(files.Certificate), key);
            if (OperatingSystem.IsWindows()) certificate = ReimportWithStoredKey(certificate);
            chain.RemoveAt(0);   // the first certificate in the file is the local one; the rest are intermediates
            return new TlsIdentity(certificate, chain, authorities);
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            throw new TlsFileException(
                files.Key,
                $"{files.Key}: is not the PEM private key for the certificate in {files.Certificate}: "
                + $"{error.Message} Use a matching certificate and key.",
                error);
        }
    }

    /// <summary>Returns the TLS options for a server, which require a client certificate signed by a trusted CA.</summary>
    /// <param name="check">
    /// Receives the validation errors of the client's certificate, or None. Its result decides whether the client is accepted.
    /// </param>
    public SslServerAuthenticationOptions ServerOptions(RemoteCertificateValidationCallback check) => new()
    {
        ServerCertificateContext = _context,
        ClientCertificateRequired = true,
        EnabledSslProtocols = SslProtocols.Tls13,
        CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
        CertificateChainPolicy = CreateChainPolicy(_authorities),
        AllowTlsResume = false,
        AllowRenegotiation = false,
        EncryptionPolicy = EncryptionPolicy.RequireEncryption,
        ApplicationProtocols = [SslApplicationProtocol.Http2],
        RemoteCertificateValidationCallback = check,
    };

    /// <summary>
    /// Returns the TLS options for a client, which require a server certificate for <paramref name="host"/> signed by a trusted CA.
    /// </summary>
    public SslClientAuthenticationOptions ClientOptions(string host) => new()
    {
        TargetHost = host,
        ClientCertificateContext = _context,
        // Windows 10 and macOS lack TLS 1.3. Other systems therefore offer their default versions, and the server sets the minimum.
        EnabledSslProtocols = OperatingSystem.IsLinux() ? SslProtocols.Tls13 : SslProtocols.None,
        CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
        CertificateChainPolicy = CreateChainPolicy(_authorities),
        AllowTlsResume = false,
        AllowRenegotiation = false,
        EncryptionPolicy = EncryptionPolicy.RequireEncryption,
        ApplicationProtocols = [SslApplicationProtocol.Http2],
    };

    /// <summary>Returns true if a client certificate is currently valid and signed by a trusted CA.</summary>
    public bool Vouches(X509Certificate2 client) => Vouches(client, null);

    /// <summary>
    /// Returns true if a client certificate is currently valid and chains to a trusted CA through the given intermediates.
    /// </summary>
    /// <param name="client">The client's certificate.</param>
    /// <param name="between">The intermediate CA certificates that the client sent with its certificate.</param>
    public bool Vouches(X509Certificate2 client, X509Certificate2Collection? between)
    {
        ArgumentNullException.ThrowIfNull(client);

        // Among CAs of the same name, OpenSSL tries only the first unless the certificates have key identifiers.
        var namesakes = _authorities.Where(IsSelfIssued).GroupBy(static root => root.Subject).Where(static roots => roots.Count() > 1);
        return Vouches(client, between, _authorities)
            || namesakes.SelectMany(static roots => roots).Any(root => Vouches(client, between, new X509Certificate2Collection(root)));
    }

    private static bool Vouches(X509Certificate2 client, X509Certificate2Collection? between, X509Certificate2Collection authorities)
    {
        using var chain = new X509Chain { ChainPolicy = CreateChainPolicy(authorities) };
        chain.ChainPolicy.ApplicationPolicy.Add(new Oid(ClientAuthentication));
        if (between is not null) chain.ChainPolicy.ExtraStore.AddRange(between);
        return chain.Build(client);
    }

    /// <summary>RFC 5280, 4.2.1.12: id-kp-serverAuth.</summary>
    public const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";

    /// <summary>RFC 5280, 4.2.1.12: id-kp-clientAuth.</summary>
    public const string ClientAuthentication = "1.3.6.1.5.5.7.3.2";

    // SslStream adds the purpose (server or client authentication) to the policy by itself.
    private static X509ChainPolicy CreateChainPolicy(X509Certificate2Collection authorities)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(authorities);
        return policy;
    }

    private static X509Certificate2Collection ReadCertificates(string file)
    {
        var certificates = new X509Certificate2Collection();
        try
        {
            certificates.ImportFromPem(ReadPemFile(file));
        }
        catch (CryptographicException error)
        {
            throw new TlsFileException(file, $"{file}: contains an invalid certificate: {error.Message} Use a PEM file.", error);
        }
        if (certificates.Count == 0)
            throw new TlsFileException(
                file,
                $"{file}: contains no PEM certificate (a block that begins with -----BEGIN CERTIFICATE-----). Use a PEM certificate file.");
        return certificates;
    }

    private static string ReadPemFile(string file)
    {
        try
        {
            if (new FileInfo(file) is { Exists: true, Length: > FileBytesMax })
                throw new TlsFileException(file, $"{file}: is larger than {FileBytesMax} bytes. Check that the path points to a PEM file.");
            return System.IO.File.ReadAllText(file);
        }
        catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new TlsFileException(file, $"{file}: does not exist. Create it with mbr ca issue, or correct the path.", missing);
        }
        catch (Exception failed) when (failed is UnauthorizedAccessException or IOException and not TlsFileException)
        {
            throw new TlsFileException(file, $"{file}: cannot be read: {failed.Message} Check its owner and mode: ls -l {file}", failed);
        }
    }

    private static bool IsSelfIssued(X509Certificate2 certificate) =>
        certificate.SubjectName.RawData.AsSpan().SequenceEqual(certificate.IssuerName.RawData);

    // Windows performs the handshake in another process, which cannot use the in-memory key of a PEM file. A PKCS #12 import stores the
    // key for the lifetime of the certificate object.
    private static X509Certificate2 ReimportWithStoredKey(X509Certificate2 certificate)
    {
        var archive = certificate.Export(X509ContentType.Pkcs12);
        try
        {
#if NET9_0_OR_GREATER
            return X509CertificateLoader.LoadPkcs12(archive, password: null);
#else
            return new X509Certificate2(archive);
#endif
        }
        finally
        {
            CryptographicOperations.ZeroMemory(archive);
            certificate.Dispose();
        }
    }
}
