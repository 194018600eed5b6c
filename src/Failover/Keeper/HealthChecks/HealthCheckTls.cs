using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Membership.Keeper.HealthChecks;

/// <summary>The TLS handshake of an HTTPS check. Only this class uses TLS, so a keeper without such a check never loads it.</summary>
/// <param name="serverName">The name that is sent to the server and that its certificate must have.</param>
/// <param name="caFile">A PEM file with the trusted certificates, or null for those of the system.</param>
/// <param name="verifies">False to accept any certificate.</param>
internal sealed class HealthCheckTls(string serverName, string? caFile, bool verifies)
{
    private Task<X509Certificate2Collection>? _authorities;

    /// <summary>Performs the handshake and returns the encrypted stream.</summary>
    /// <exception cref="IOException">The handshake failed. The message quotes nothing from the server.</exception>
    /// <exception cref="ResourceException">The CA file cannot be read.</exception>
    public async Task<Stream> AuthenticateAsync(Stream connection, CancellationToken cancellationToken)
    {
        string? rejection = null;
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = serverName,
            AllowTlsResume = false,   // A resumed session would hide a change of the certificate.
            CertificateChainPolicy = await CreatePolicyAsync(cancellationToken),
            RemoteCertificateValidationCallback = (_, _, chain, errors) => (rejection = FindRejection(chain, errors)) is null,
        };
        var stream = new SslStream(connection, leaveInnerStreamOpen: true);
        try
        {
            await stream.AuthenticateAsClientAsync(options, cancellationToken);
            return stream;
        }
        catch (Exception e)
        {
            await stream.DisposeAsync();
            if (e is not AuthenticationException) throw;
            _authorities = null;   // The CA file may have been replaced together with the certificate.
            throw new IOException(rejection ?? $"the TLS handshake failed: {e.GetBaseException().Message}");
        }
    }

    private string? FindRejection(X509Chain? chain, SslPolicyErrors errors)
    {
        if (!verifies || errors == SslPolicyErrors.None) return null;
        if (errors == SslPolicyErrors.RemoteCertificateNameMismatch)
            return $"the certificate is not valid for {serverName}; set host to a name in the certificate";
        return chain?.ChainStatus.Any(static each => each.Status == X509ChainStatusFlags.NotTimeValid) == true
            ? "the certificate has expired or is not valid yet"
            : $"the certificate is not trusted{(caFile is null ? "; set ca_file, or verify: false" : $" by {caFile}")}";
    }

    private async Task<X509ChainPolicy> CreatePolicyAsync(CancellationToken cancellationToken)
    {
        // A check connects only to its own endpoint, never to addresses that a certificate names.
        var policy = new X509ChainPolicy { RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true };
        if (caFile is null) return policy;
        // At most one read is pending, because the file system may hang.
        if (_authorities is null or { IsFaulted: true }) _authorities = Task.Run(() => ReadAuthorities(caFile), CancellationToken.None);
        policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        policy.CustomTrustStore.AddRange(await _authorities.WaitAsync(cancellationToken));
        return policy;
    }

    private static X509Certificate2Collection ReadAuthorities(string file)
    {
        X509Certificate2Collection certificates = [];
        try
        {
            certificates.ImportFromPemFile(file);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new ResourceException($"cannot read ca_file {file}: {e.Message}");
        }

        return certificates.Count > 0 ? certificates : throw new ResourceException($"ca_file {file} contains no PEM certificate");
    }
}
