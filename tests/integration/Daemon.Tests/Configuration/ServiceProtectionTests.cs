using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration.Review;
using Membership.Failover;
using Membership.Failover.Tests;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests which services a file makes exclusive. A letter stands for each node: f has a fence device, and w a watchdog.</summary>
public sealed class ServiceProtectionTests
{
    private const string Web = "{ name: web, type: systemd, unit: nginx";

    [Theory]
    [InlineData("fff", Web + " }", true)]
    [InlineData("fww", "{ name: web, type: script, script: web }", true)]
    [InlineData("www", "{ name: web, type: process, command: [/bin/web] }", true)]
    [InlineData("fff", "{ name: web, type: container, image: web }", true)]
    [InlineData("ff-", Web + " }", false)]
    [InlineData("ff-", Web + ", only: [n1, n2] }", true)]
    [InlineData("ff-", Web + ", with: ip }, { name: ip, type: ip, address: 10.0.0.100/24, only: [n1, n2] }", true)]
    [InlineData("fff", Web + ", exclusive: false }", false)]
    [InlineData("fff", Web + ", split: serve-both }", false)]
    [InlineData("fff", Web + ", copies: all }", false)]
    [InlineData("fff", Web + ", with: ip }, { name: ip, type: ip, address: 10.0.0.100/24, vrrp: { id: 7 } }", false)]
    [InlineData("fff", Web + ", apart_from: twin }, { name: twin, type: systemd, unit: nginx }", false)]
    [InlineData("fff", "{ name: ip, type: ip, address: 10.0.0.100/24 }", false)]
    public void Service_is_exclusive_if_each_of_its_nodes_can_be_proved_off(string nodes, string resources, bool isExclusive)
    {
        var spec = Read(nodes, resources).Resources[0];

        Assert.Equal((isExclusive, isExclusive, isExclusive), (spec.Exclusive, spec.IsProtectedByDefault, spec.FencesOnStopFailure));
    }

    [Theory]
    [InlineData("")]
    [InlineData(", on_stop_failure: fence")]
    [InlineData(", on_stop_failure: block")]
    [InlineData(", grace: 5s, health: { tcp: \"127.0.0.1:80\" }")]
    public void Protection_changes_no_setting_and_no_digest_of_the_previous_version(string keys)
    {
        var (fenced, plain) = (Read("fff", Web + keys + " }"), Read("---", Web + keys + " }"));

        Assert.Equal(plain.Resources[0].Settings, fenced.Resources[0].Settings);
        Assert.Equal(plain.ResourcesDigest, ResourceSpecCodec.Digest(ResourceSpec.ForVersion(fenced.Resources, ProtocolVersions.V7)));
        Assert.Equal(plain.ResourcesDigest, fenced.ResourcesDigest);
        Assert.NotEqual(plain.ResourcesDigest, ResourceSpecCodec.Digest(fenced.Resources));
    }

    [Theory]
    [InlineData("ff", true)]
    [InlineData("f-", true)]
    [InlineData("ww", false)]
    public void Service_of_a_pair_needs_a_fence_device_or_a_choice(string nodes, bool isValid)
    {
        var file = Parse(nodes, Web + " }", "quorum: { mode: two-node }").Configuration;

        Assert.Equal(isValid, file is not null);
        if (file is not null) Assert.Equal((true, false), (file.Resources[0].Exclusive, file.Resources[0].IsProtectedByDefault));
    }

    [Theory]
    [InlineData("---", "fff", "", null, "web becomes exclusive without a restart, once no second copy runs")]
    [InlineData("fff", "fff", ", exclusive: false", null, "web is no longer exclusive")]
    [InlineData("fff", "ff-", ", exclusive: true", null, null)]
    [InlineData("fff", "ff-", "", "Set exclusive: true on it", "web is no longer exclusive")]
    public void Change_names_the_service_and_never_ends_its_protection_unasked(
        string before, string after, string keys, string? refusal, string? note)
    {
        var state = FailoverTestCluster.CreateFormed(3, "web").Nodes[0].Failover.State;
        state = state with { Resources = [state.Resources[0] with { Spec = Read(before, Web + " }").Resources[0] }] };
        var file = Read(after, Web + keys + " }");

        var change = new ResourceChange(state, file.Resources, file.Protection);

        AssertHas(refusal, change.FindRefusal());
        AssertHas(note, change.ListNotes().Select(static each => each.ToString()).SingleOrDefault());
    }

    private static void AssertHas(string? part, string? text)
    {
        if (part is null) Assert.Null(text);
        else Assert.Contains(part, text, StringComparison.Ordinal);
    }

    private static ClusterConfiguration Read(string nodes, string resources)
    {
        var result = Parse(nodes, resources, "");
        Assert.Empty(result.Errors.Select(static error => error.ToString()));
        return Assert.IsType<ClusterConfiguration>(result.Configuration);
    }

    private static ConfigurationResult Parse(string nodes, string resources, string quorum)
    {
        var entries = nodes.Select(static (means, index) =>
            $"{{ name: n{index + 1}, id: {index + 1}, links: [\"10.0.0.{index + 1}:5405\"]" + means switch
            {
                'f' => $", fence: {{ agent: fence_ipmilan, ip: 10.0.9.{index + 1} }} }}",
                'w' => ", watchdog: { device: /dev/watchdog } }",
                _ => " }",
            });
        var text = $"cluster: c\nkey_file: k\nnodes: [{string.Join(", ", entries)}]\nresources: [{resources}]\n{quorum}\n";
        return ConfigurationReader.Read("/no/such/directory/membership.yaml", Encoding.UTF8.GetBytes(text), null);
    }
}
