using System.Security.Cryptography.X509Certificates;
using System.Text;
using Membership.Grpc.Tls;
using Membership.Linux;
using Membership.Settings;
using Membership.Settings.Enrollment;

namespace Membership.Daemon.Witness.Server;

/// <summary>The CAs of a witness that joined by invitation. They follow the cluster's key rotations. See ADR 0011. Thread-safe.</summary>
/// <remarks>
/// The witness cannot write its configuration, so they are in its state directory. That file names the configured CA that it succeeds, and
/// a new invitation therefore overrides it.
/// </remarks>
internal sealed class EnrolledAuthorities
{
    private const string FileName = "authorities.pem";

    /// <summary>The old key and the new one.</summary>
    private const int CountMax = 2;

    private readonly Lock _gate = new();
    private readonly AtomicFile _file;
    private readonly string _heading;

    private EnrolledAuthorities(TlsFiles files, string configured, string stateDirectory)
    {
        _file = new AtomicFile(Path.GetFullPath(Path.Join(stateDirectory, FileName)), Durability.PowerLoss);
        _heading = $"# In place of the configured CA with the SHA-256 {InstalledVersion.DigestOf(Encoding.UTF8.GetBytes(configured))}\n";
        if (!File.Exists(_file.Path) || !File.ReadAllText(_file.Path).StartsWith(_heading, StringComparison.Ordinal)) Write(configured);
        Credentials = TlsCredentials.Load(files with { Authorities = _file.Path });
    }

    /// <summary>The witness's identity with these CAs.</summary>
    public TlsCredentials Credentials { get; }

    /// <summary>Returns null for a witness whose CA the operator manages. Call it once the state directory is locked.</summary>
    /// <exception cref="DaemonStartException">The state directory cannot be used.</exception>
    public static EnrolledAuthorities? Open(WitnessServerConfiguration configuration, string stateDirectory)
    {
        try
        {
            var files = CopiedCredentials.ChooseReadable(configuration.Tls);
            var configured = File.ReadAllText(files.Authorities);
            return configuration.Clusters is [_] && DerivedAuthority.IsCertificate(configured)
                ? new EnrolledAuthorities(files, configured, stateDirectory)
                : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new DaemonStartException(ExitCode.InputOutput, $"{stateDirectory}: cannot keep the trusted CAs: {error.Message}");
        }
    }

    /// <summary>Replaces the CAs durably. Returns null, or the reason why nothing has changed.</summary>
    /// <param name="caller">The certificate of the client that asks for it.</param>
    public string? Replace(IReadOnlyList<string> certificates, X509Certificate2 caller)
    {
        if (certificates.Count is 0 or > CountMax || !certificates.All(DerivedAuthority.IsCertificate))
            return $"the request must have 1 to {CountMax} CA certificates that are derived from cluster keys";
        var authorities = certificates.Select(static pem => X509Certificate2.CreateFromPem(pem)).ToList();
        if (!authorities.Exists(authority => HasSigned(authority, caller))) return "the caller would lock itself out";
        lock (_gate)
        {
            // The connection may be older than the last change.
            if (!Credentials.Refresh().Vouches(caller)) return "the caller's key is no longer trusted";
            try
            {
                Write(string.Concat(authorities.Select(static authority => $"{authority.ExportCertificatePem()}\n")));
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                return $"the witness cannot write {_file.Path}: {error.Message}";
            }

            _ = Credentials.Refresh();
            return null;
        }
    }

    private static bool HasSigned(X509Certificate2 authority, X509Certificate2 certificate)
    {
        using var chain = new X509Chain();
        chain.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
        chain.ChainPolicy.DisableCertificateDownloads = true;
        chain.ChainPolicy.CustomTrustStore.Add(authority);
        return chain.Build(certificate);
    }

    private void Write(string certificates) => _file.Write(Encoding.UTF8.GetBytes(_heading + certificates));
}
