using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Daemon.Configuration.Install;
using Membership.Distribution;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Daemon.Tests.Distribution;

public sealed class BundleTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("membership-bundle-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void Equal_content_gets_different_digests_and_unpacks_unchanged()
    {
        var content = new BundleContent([1, 2], new Dictionary<string, byte[]> { ["ipmi.secret"] = [3] });

        var (first, second) = (content.Pack(), content.Pack());

        Assert.NotEqual(new Bundle(first).Digest, new Bundle(second).Digest);
        Assert.Equal(content.File, BundleContent.Unpack(first).File);
        Assert.Empty(content.ListSecretsChangedFrom(BundleContent.Unpack(first)));
    }

    [Theory]
    [InlineData("ipmi.secret", true)]
    [InlineData("./ipmi.secret", true)]
    [InlineData("../ipmi.secret", false)]
    [InlineData("sub/ipmi.secret", false)]
    [InlineData("cluster.key", false)]
    [InlineData("managed", false)]
    [InlineData("membership.yaml", false)]
    public void Only_secret_files_beside_the_configuration_are_bundled(string path, bool isBundled) =>
        Assert.Equal(isBundled, BundledSecrets.ListNames(Parse(path)).Any());

    [Fact]
    public void Store_keeps_the_last_versions_however_many_proposals_follow()
    {
        var store = new BundleStore(_directory);
        var bundles = Enumerable.Range(0, 50).Select(static number => new Bundle([(byte)number])).ToList();

        foreach (var (index, bundle) in bundles.Index())
            store.Save(bundle, index < 25 ? new DesiredVersion((ulong)index + 1, bundle.Digest, "root@n1") : null);

        Assert.Equal(Enumerable.Range(6, 20).Reverse(), store.ListVersions().Select(static stored => (int)stored.Version.Version));
        Assert.All(bundles[5..25].Append(bundles[^1]), bundle => Assert.NotNull(store.Load(bundle.Digest)));
        Assert.Equal(2 * BundleStore.VersionsMax, bundles.Count(bundle => store.Load(bundle.Digest) is not null));
    }

    [Fact]
    public void Damaged_bundle_counts_as_missing_and_is_replaced_by_the_next_save()
    {
        var (store, bundle) = (new BundleStore(_directory), new Bundle([1]));
        store.Save(bundle);
        var path = Path.Combine(_directory, "configurations", $"{bundle.Digest}.bundle");

        File.WriteAllBytes(path, [2]);
        Assert.Null(store.Load(bundle.Digest));

        store.Save(bundle);
        Assert.NotNull(store.Load(bundle.Digest));
    }

    [Fact]
    public void Only_the_unedited_file_of_a_managed_node_has_the_origin_of_its_bundle()
    {
        var (file, digest) = (Parse("a.secret"), new string('a', DesiredVersion.DigestLength));
        var directory = new ManagedDirectory(file.FilePath);
        var installed = new InstalledVersion(3, digest, InstalledVersion.DigestOf(file.FileContent));
        File.WriteAllText(directory.InstalledVersionFile, installed.Format());
        var source = new ConfigurationFiles(file.FilePath, _directory);
        Assert.Equal(FileOrigin.Unmanaged, source.FindOrigin(file.FileContent, out _));

        File.WriteAllText(directory.MarkerFile, "");

        Assert.Equal(new FileOrigin(true, digest), source.FindOrigin(file.FileContent, out _));
        Assert.Equal(new FileOrigin(true, ""), source.FindOrigin(Parse("b.secret").FileContent, out var objection));
        Assert.Contains("mbr config apply", objection?.Text, StringComparison.Ordinal);
    }

    private ClusterConfiguration Parse(string secretFile)
    {
        var text = $$"""
            cluster: web
            key_file: cluster.key
            nodes:
              - { name: n1, id: 1, links: ["127.0.0.1:5405"], fence: { agent: fence_ipmilan, ip: 127.0.0.9, secret_file: {{secretFile}} } }
              - { name: n2, id: 2, links: ["127.0.0.2:5405"] }
              - { name: n3, id: 3, links: ["127.0.0.3:5405"] }
            """;
        var result = ConfigurationReader.Read(Path.Combine(_directory, "membership.yaml"), Encoding.UTF8.GetBytes(text), null);
        Assert.Empty(result.Errors);
        return Assert.IsType<ClusterConfiguration>(result.Configuration);
    }
}
