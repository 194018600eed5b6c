using System.Security.Cryptography;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Daemon.Configuration.Install;
using Membership.Distribution;
using Membership.Links;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>The configuration directory and the state directory of a managed node. Each file has its own cluster name.</summary>
internal sealed class NodeFiles : IDisposable
{
    public static readonly ClusterKey Key = new(2, true, SHA256.HashData("2"u8));

    public NodeFiles()
    {
        Etc = new ManagedDirectory(Path.Combine(Directory.CreateDirectory(Path.Combine(State, "etc")).FullName, "m.yaml"));
        File.WriteAllText(Etc.MarkerFile, "");
    }

    public string State { get; } = Directory.CreateTempSubdirectory("membership-start-").FullName;

    public ManagedDirectory Etc { get; }

    public string CopyPath => Path.Combine(State, CommittedFiles.FileName);

    public string LocalStartMarker => Path.Combine(State, BundleDirectory.LocalStartMarker);

    public static byte[] CreateFile(string cluster) =>
        Encoding.UTF8.GetBytes($"cluster: {cluster}\nkey_file: k\nnodes: [{{ name: n1, id: 1, links: [\"127.0.0.1:5405\"] }}]\n");

    /// <summary>Returns the files as a new daemon sees them.</summary>
    public ConfigurationFiles Open() => new(Etc.ConfigurationFile, State);

    public void Write(string cluster) => File.WriteAllBytes(Etc.ConfigurationFile, CreateFile(cluster));

    /// <summary>Does what precedes the writing of the copy.</summary>
    public InstalledVersion Install(ulong version)
    {
        var file = CreateFile($"v{version}");
        var bundle = new Bundle(new BundleContent(file, new Dictionary<string, byte[]>()).Pack());
        var installed = new InstalledVersion(version, bundle.Digest, InstalledVersion.DigestOf(file));
        new BundleStore(State).Save(bundle, new DesiredVersion(version, bundle.Digest, "root@n1"));
        File.WriteAllBytes(Etc.ConfigurationFile, file);
        File.WriteAllText(Etc.InstalledVersionFile, installed.Format());
        return installed;
    }

    public void WriteCopy(InstalledVersion? version, string cluster) =>
        new CommittedFiles(Etc.ConfigurationFile, version, CreateFile(cluster), KeyFile.Format([Key])).Write(State);

    public void DamageCopy()
    {
        var bytes = File.ReadAllBytes(CopyPath);
        bytes[bytes.Length / 2] ^= 1;
        File.WriteAllBytes(CopyPath, bytes);
    }

    public void Dispose() => Directory.Delete(State, recursive: true);
}
