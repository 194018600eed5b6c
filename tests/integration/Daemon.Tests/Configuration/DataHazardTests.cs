using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration.Review;
using Membership.Daemon.Problems;
using Membership.Daemon.Tests.Problems;
using Membership.Failover;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests that settings which can destroy a file system are refused when they are new, and critical otherwise.</summary>
public sealed class DataHazardTests
{
    private const string Mount = "type: mount, device: /dev/sdb, at: /srv";
    private const string Filesystem = "type: ocf, agent: 'heartbeat:Filesystem', parameters: { directory: /srv, device: ";
    private const string Volume = "type: ocf, agent: 'heartbeat:LVM-activate', parameters: { vgname: v";

    [Theory]
    [InlineData(Mount + ", exclusive: false", HazardKind.NotExclusive)]
    [InlineData(Mount + ", exclusive: false, split: serve-both", HazardKind.NotExclusive)]
    [InlineData(Mount + ", exclusive: false, options: [ro], fsck: always", HazardKind.NotExclusive)]
    [InlineData(Filesystem + "/dev/sdb }, exclusive: false", HazardKind.NotExclusive)]
    [InlineData(Filesystem + "-U0a1b, fstype: xfs }, copies: all", HazardKind.SeveralWriters)]
    [InlineData(Filesystem + "/dev/sdb, options: ro }, copies: all", HazardKind.JournalReplay)]
    [InlineData(Filesystem + "/dev/sdb, fstype: gfs2, options: lockproto=lock_nolock }, copies: all", HazardKind.NoLocking)]
    [InlineData(Volume + " }, exclusive: false", HazardKind.NotExclusive)]
    [InlineData(Volume + " }, copies: all", HazardKind.SeveralWriters)]
    [InlineData("type: ocf, agent: 'linbit:drbd', copies: all, roles: true, may_lose_writes: true, exclusive: false",
        HazardKind.NotExclusive)]
    [InlineData("type: ocf, agent: 'heartbeat:LVM', exclusive: false, split: serve-both", HazardKind.NotExclusive)]
    [InlineData("type: script, script: /etc/ha.d/resource.d/drbddisk, split: serve-both", HazardKind.NotExclusive)]
    [InlineData("type: script, script: /etc/ha.d/resource.d/Filesystem, arguments: [/dev/sdb, /srv]", HazardKind.NotExclusive)]
    public async Task Hazard_is_refused_when_new_and_critical_when_present(string keys, HazardKind kind)
    {
        var file = Read(keys);

        var hazard = Assert.Single(SharedDiskHazards.Find(file.Resources, file.Nodes.Count));
        Assert.Equal(("data", kind), (hazard.Resource, hazard.Kind));
        Assert.Equal(hazard.Message, (await NewHazards.FindAsync(file, Read(Mount), FailoverState.Unknown))?.Text);
        Assert.Null(await NewHazards.FindAsync(Read($"{keys}, restarts: 1"), file, FailoverState.Unknown));
        var facts = new ProblemFactsBuilder(3).Facts with { Configuration = file, Resources = null };
        var problem = Assert.Single(HazardProblems.Detect(facts));
        Assert.Equal(("resource-unsafe:data", V1.ProblemLevel.Critical), (problem.Id, problem.Level));
    }

    [Theory]
    [InlineData(Mount)]
    [InlineData(Mount + ", exclusive: false, only: n1")]
    [InlineData(Mount + ", exclusive: false, options: [ro]")]
    [InlineData(Mount + ", copies: all, options: [ro]")]
    [InlineData("type: mount, device: 'filer:/export', at: /srv, exclusive: false")]
    [InlineData(Filesystem + "/dev/sdb }")]
    [InlineData(Filesystem + "//filer/share, fstype: cifs }, copies: all")]
    [InlineData(Filesystem + "/dev/sdb, fstype: gfs2 }, copies: all")]
    [InlineData(Filesystem + "/dev/sdb, options: 'ro,norecovery' }, copies: all")]
    [InlineData(Filesystem + "/dev/sr0, fstype: iso9660, options: ro }, copies: all")]
    [InlineData(Volume + ", activation_mode: shared }, copies: all")]
    [InlineData("type: ocf, agent: 'linbit:drbd', copies: all, roles: true, may_lose_writes: true")]
    [InlineData("type: ocf, agent: 'heartbeat:nginx', exclusive: false")]
    public void Safe_settings_have_no_hazard(string keys) => Assert.Empty(SharedDiskHazards.Find(Read(keys).Resources, 3));

    [Fact]
    public async Task Present_hazard_does_not_excuse_another_disk()
    {
        var moved = Read("type: mount, device: /dev/sdc, at: /srv, exclusive: false");

        Assert.NotNull(await NewHazards.FindAsync(moved, Read($"{Mount}, exclusive: false"), FailoverState.Unknown));
    }

    [Fact]
    public void Hazard_of_the_host_is_listed_once_found_and_ends_with_its_repair()
    {
        var (time, file) = (new FakeTimeProvider(), Read("type: drbd, resource: r0, copies: [n1, n2]"));
        var answer = new TaskCompletionSource<IReadOnlyList<DataHazard>>();
        var cache = new HostHazardCache(_ => answer.Task, time);
        var hazard = new DataHazard("data", HazardKind.NoFlushes, "r0", "is unsafe", "Repair it.");
        Assert.Empty(cache.GetResults(file));

        answer.SetResult([hazard]);
        Assert.Equal([hazard], cache.GetResults(file));

        answer = new();
        time.Advance(HostHazardCache.RecheckAfter);
        Assert.Equal([hazard], cache.GetResults(file));
        Assert.Empty(cache.GetResults(Read(Mount)));
        answer.SetResult([]);
        Assert.Empty(cache.GetResults(file));
    }

    [Theory]
    [InlineData("type: mount, device: 'mon:/', fstype: ceph, at: /srv, options: ['secret=${secret_file:Kq7}']", true)]
    [InlineData("type: mount, device: 'mon:/', fstype: ceph, at: /srv, options: [secret=Kq7]", true)]
    [InlineData("type: mount, device: 'mon:/', fstype: ceph, at: /srv, options: [secretfile=/etc/ceph/key]", false)]
    [InlineData("type: container, image: db, arguments: ['--creds=me:${secret_file:Kq7}']", true)]
    [InlineData("type: container, image: db, arguments: ['--env=A=${secret_file:Kq7}']", false)]
    [InlineData("type: container, runtime: nspawn, image: /db, arguments: ['--set-credential=a:${secret_file:Kq7}']", true)]
    public async Task Secret_for_the_command_line_of_mount_or_of_a_runtime_is_refused_when_new(string keys, bool isRefused)
    {
        var refusal = await NewHazards.FindAsync(Read(keys), Read(Mount), FailoverState.Unknown);

        Assert.Equal(isRefused, refusal is not null);
        Assert.DoesNotContain("Kq7", refusal?.Text ?? "", StringComparison.Ordinal);
        Assert.Null(await NewHazards.FindAsync(Read($"{keys}, restarts: 1"), Read(keys), FailoverState.Unknown));
    }

    private static ClusterConfiguration Read(string keys)
    {
        var nodes = Enumerable.Range(1, 3).Select(static id => $"{{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}");
        var text = $"cluster: c\nkey_file: k\nnodes: [{string.Join(", ", nodes)}]\nresources: [{{ name: data, {keys} }}]\n";
        var result = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(text), null);
        Assert.Empty(result.Errors.Select(static error => error.ToString()));
        return Assert.IsType<ClusterConfiguration>(result.Configuration);
    }
}
