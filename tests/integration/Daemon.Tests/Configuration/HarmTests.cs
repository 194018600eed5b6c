using Membership.Configuration;
using Membership.ResourceTypes;
using Membership.Text;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests that two owners, lost data and leaks are never only reported if default settings allow them.</summary>
public sealed class HarmTests : IDisposable
{
    private const string Address = "{ name: r, type: ip, address: 10.0.0.100/24";

    /// <summary>A resource of each type with only its required keys.</summary>
    private static readonly Dictionary<string, string> PlainResources = new()
    {
        ["ip"] = "address: 10.0.0.100/24",
        ["route"] = "to: default, via: 10.0.0.254",
        ["systemd"] = "unit: nginx",
        ["process"] = "command: [/bin/sleep, '600']",
        ["script"] = "script: /etc/init.d/cron",
        ["hook"] = "started: [/bin/true]",
        ["consumer"] = "",
        ["mount"] = "device: /dev/sdb, at: /srv",
        ["container"] = "runtime: podman, image: localhost/wiki",
        ["ocf"] = "agent: 'heartbeat:LVM-activate', parameters: { vgname: v, vg_access_mode: system_id }",
        ["postgresql"] = "data: /srv/db, copies: all, replication: { secret_file: db.secret }",
        ["drbd"] = "resource: r0, copies: [n1, n2]",
        ["balancer"] = "with: front, ports: [80], servers: [10.0.0.51]",
    };

    /// <summary>For each grave warning, a setting that brings it about.</summary>
    private static readonly Dictionary<string, (int Nodes, string NodeKeys, string Setting)> GraveSettings = new()
    {
        ["two-node"] = (2, "", "quorum: { mode: two-node }"),
        ["open-role"] = (3, "", "api: { roles: { operate: [others] } }"),
        ["open-page"] = (3, "", "api: { page: '0.0.0.0:7800' }"),
        ["router-mismatch"] = (3, "", $"resources: [{Address}, vrrp: {{ id: 1, version: 3, interval: 100ms }} }}]"),
        ["fence-shared"] = (3, ", fence: [{ agent: fence_ipmilan, ip: 10.0.1.# }, { agent: fence_ipmilan, ip: 10.0.1.99 }]", ""),
        ["fence-unsafe"] = (3, ", fence: [{ agent: fence_apc, ip: 10.0.1.1, plug: # }, { agent: fence_apc, ip: 10.0.1.2, plug: # }]", ""),
        ["exposed-secret"] = (3, "", "resources: [{ name: r, type: mount, device: 'nas:/files', at: /srv, options: [password=x] }]"),
        ["resource-unsafe"] = (3, "", "resources: [{ name: r, type: script, script: /etc/ha.d/resource.d/drbddisk }]"),
    };

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("harm-");

    public static TheoryData<string> GraveWarnings =>
        [.. WarningKind.All.Where(static each => each.Harm.IsGrave).Select(static each => each.Name)];

    public static TheoryData<string> Types => [.. ResourceDescriptor.All.Select(static each => each.Name)];

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void No_grave_harm_arises_from_default_settings() => Assert.Empty(
        from kind in ProblemKind.All.Select(static each => (each.Name, each.Harm))
            .Concat(WarningKind.All.Select(static each => (each.Name, each.Harm)))
        where kind.Harm is { IsGrave: true } and ({ Origin: HarmOrigin.Defaults } or { Condition: "" })
        select kind.Name);

    [Theory]
    [MemberData(nameof(Types))]
    public async Task Resource_with_default_settings_has_no_grave_warning(string type)
    {
        var keys = PlainResources[type] is "" ? "" : $", {PlainResources[type]}";
        var resources = $"resources: [{{ name: front, type: ip, address: 10.0.0.101/24 }}, {{ name: r, type: {type}{keys} }}]";
        foreach (var (nodes, nodeKeys) in new[] { (2, ""), (3, ""), (3, ", fence: { agent: fence_ipmilan, ip: 10.0.1.# }") })
        {
            var result = await ConfigurationCheck.CheckFileAsync(Write(nodes, nodeKeys, resources), self: null);

            Assert.Empty(result.Errors);
            Assert.DoesNotContain(result.Warnings, static each => each.Kind.Harm.IsGrave);
        }
    }

    [Theory]
    [MemberData(nameof(GraveWarnings))]
    public async Task Grave_warning_needs_its_setting_and_fails_the_check_if_it_is_refused(string name)
    {
        var (nodes, nodeKeys, setting) = GraveSettings[name];
        var without = await ConfigurationCheck.CheckFileAsync(Write(nodes, "", ""), self: null);
        var file = Write(nodes, nodeKeys, setting);

        var with = await ConfigurationCheck.CheckFileAsync(file, self: null);
        var isValid = await new ConfigurationCheckPrinter(file, Node: null).RunAsync(TextWriter.Null, TextWriter.Null);

        Assert.DoesNotContain(without.Warnings, static each => each.Kind.Harm.IsGrave);
        Assert.Empty(with.Errors);
        var kind = Assert.Single(with.Warnings.Select(static each => each.Kind).Distinct(), static each => each.Harm.IsGrave);
        Assert.Equal((name, kind.Harm.Origin != HarmOrigin.Refused), (kind.Name, isValid));
    }

    /// <summary>Writes a configuration. <c>#</c> in the keys of a node stands for its number.</summary>
    private string Write(int nodeCount, string nodeKeys, string setting)
    {
        var nodes =
            from id in Enumerable.Range(1, nodeCount)
            select $"  - {{ name: n#, id: #, links: ['10.0.0.#:5405']{nodeKeys} }}".Replace("#", $"{id}", StringComparison.Ordinal);
        var file = Path.Join(_directory.FullName, "membership.yaml");
        File.WriteAllLines(file, ["cluster: web", "key_file: web.key", "nodes:", .. nodes, setting]);
        return file;
    }
}
