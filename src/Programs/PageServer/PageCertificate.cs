using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Membership.Grpc.Tls;
using Membership.Linux;
using Membership.V1;

namespace Membership.Page;

/// <summary>Provides the certificate of the page: that of <c>api.tls</c> if its file exists, and otherwise a generated one.</summary>
internal sealed class PageCertificate(string stateDirectory, TimeProvider time)
{
    /// <summary>Safari rejects certificates that are valid for more than 825 days.</summary>
    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(800);
    private static readonly TimeSpan RenewalMargin = TimeSpan.FromDays(30);

    private readonly string _ownFile = Path.GetFullPath(Path.Combine(stateDirectory, "certificate.pem"));
    private string _loadedPem = "";
    private volatile SslStreamCertificateContext? _current;

    /// <summary>The certificate that was last loaded, or null.</summary>
    public SslStreamCertificateContext? Current => _current;

    /// <summary>Loads the certificate if its files have changed. After a failure, the earlier or the generated one is used.</summary>
    public void Refresh(GetLoginResponse settings)
    {
        if (settings.Certificate is { Error: "" } configured) Load(configured.ChainPem, configured.KeyPem);
        else if (settings.Certificate is null || _current is null) LoadOwn(settings);
        if (settings.Certificate is { Error: not "" and var error }) throw new IOException(error);
    }

    private void LoadOwn(GetLoginResponse settings)
    {
        var own = FindOwn() ?? Generate(settings);
        Load(own, own);
        if (_current?.TargetCertificate.NotAfter > time.GetUtcNow() + RenewalMargin) return;
        own = Generate(settings);
        Load(own, own);
    }

    private string? FindOwn()
    {
        try
        {
            return File.Exists(_ownFile) ? File.ReadAllText(_ownFile) : null;
        }
        catch (UnauthorizedAccessException)
        {
            return null;   // A server that root started has written it, so it is replaced.
        }
    }

    private void Load(string pem, string key)
    {
        if (pem + key == _loadedPem) return;
        X509Certificate2Collection chain = [];
        chain.ImportFromPem(pem);
        _current = SslStreamCertificateContext.Create(X509Certificate2.CreateFromPem(pem, key), chain, offline: true);
        _loadedPem = pem + key;
    }

    /// <summary>The issuer's key is discarded, so nobody can issue another certificate that resembles this one.</summary>
    private string Generate(GetLoginResponse settings)
    {
        var (host, now) = (Dns.GetHostName(), time.GetUtcNow());
        var issuer = CertificateAuthority.Create($"Membership page on {host}", now, Lifetime);
        using var authority = X509Certificate2.CreateFromPem(issuer.CertificatePem, issuer.KeyPem);
        string[] names = [host, $"{IPEndPoint.Parse(settings.Listener.Endpoint).Address}"];
        var issued = CertificateAuthority.Issue(
            authority, CertificateUse.Node, host, names.Where(CertificateAuthority.IsAlternative), now, Lifetime);
        var pem = issued.CertificatePem + issued.KeyPem;
        Directory.CreateDirectory(stateDirectory);
        new AtomicFile(_ownFile, Durability.PowerLoss) { Mode = AtomicFile.OwnerOnly }.Write(Encoding.ASCII.GetBytes(pem));
        return pem;
    }
}
