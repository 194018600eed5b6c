using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Membership.Cli.Configuration;
using Membership.Grpc.Tls;
using Membership.V1;

namespace Membership.Cli.Web;

/// <summary>Provides the certificate of the page: that of <c>api.tls</c> if its file exists, and otherwise a generated one.</summary>
internal sealed class PageCertificate(string stateDirectory, TimeProvider time)
{
    /// <summary>Safari rejects certificates that are valid for more than 825 days.</summary>
    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(800);
    private static readonly TimeSpan RenewalMargin = TimeSpan.FromDays(30);

    private readonly string _ownFile = Path.Combine(stateDirectory, "certificate.pem");
    private string _loadedPem = "";
    private volatile SslStreamCertificateContext? _current;

    /// <summary>The certificate that was last loaded, or null.</summary>
    public SslStreamCertificateContext? Current => _current;

    /// <summary>Loads the certificate if its files have changed. After a failure, the earlier one stays in use.</summary>
    /// <exception cref="CliException">A file cannot be used.</exception>
    public void Refresh(GetLoginResponse settings)
    {
        var isOwn = !File.Exists(settings.Listener.CertificateFile);
        var (file, keyFile) = isOwn ? (_ownFile, _ownFile) : (settings.Listener.CertificateFile, settings.Listener.KeyFile);
        if (isOwn && !File.Exists(file)) Generate(settings);
        Load(file, keyFile);
        if (!isOwn || _current?.TargetCertificate.NotAfter > time.GetUtcNow() + RenewalMargin) return;
        Generate(settings);
        Load(file, keyFile);
    }

    private void Load(string file, string keyFile)
    {
        var (pem, key) = (DurableFile.ReadText(file), DurableFile.ReadText(keyFile));
        if (pem + key == _loadedPem) return;
        try
        {
            X509Certificate2Collection chain = [];
            chain.ImportFromPem(pem);
            _current = SslStreamCertificateContext.Create(X509Certificate2.CreateFromPem(pem, key), chain, offline: true);
            _loadedPem = pem + key;
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", file), ("detail", error.Message));
        }
    }

    /// <summary>The issuer's key is discarded, so nobody can issue another certificate that resembles this one.</summary>
    private void Generate(GetLoginResponse settings)
    {
        var (host, now) = (Dns.GetHostName(), time.GetUtcNow());
        var issuer = CertificateAuthority.Create($"Membership page on {host}", now, Lifetime);
        using var authority = X509Certificate2.CreateFromPem(issuer.CertificatePem, issuer.KeyPem);
        string[] names = [host, $"{IPEndPoint.Parse(settings.Listener.Endpoint).Address}"];
        var issued = CertificateAuthority.Issue(
            authority, CertificateUse.Node, host, names.Where(CertificateAuthority.IsAlternative), now, Lifetime);
        DurableFile.Write(_ownFile, issued.CertificatePem + issued.KeyPem, NewFile.SecretMode);
    }
}
