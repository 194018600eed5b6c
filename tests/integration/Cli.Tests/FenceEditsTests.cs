using System.Text;
using Membership.Changes.Editing;
using Membership.Configuration;

namespace Membership.Cli.Tests;

/// <summary>The edits of <c>fence add</c>. A result lists each device as address and <c>off_within</c>, with + within a level.</summary>
public sealed class FenceEditsTests
{
    private const string File = "cluster: c\nkey_file: k\nnodes:\n  - { name: n1, id: 1, links: [\"10.0.0.1:5405\"] }\n";

    [Theory]
    [InlineData("a 40+b 40", "fence_apc ip=a plug=1", "fence_wti ip=b plug=1")]
    [InlineData("a 40+b 40, bmc 40", "fence_apc ip=a plug=1", "fence_ipmilan ip=bmc", "fence_apc ip=b plug=1")]
    [InlineData("a 40+b 40", "/own cuts=power ip=a plug=1", "/own cuts=power ip=b plug=1")]
    [InlineData("a 80+a 80", "fence_apc ip=a plug=1", "fence_apc ip=a plug=2", "fence_apc ip=a plug=1")]
    [InlineData("a 15+a 80", "fence_apc ip=a plug=1 off_within=15s", "fence_apc ip=a plug=2")]
    [InlineData("a 40, b 40", "fence_apc ip=a plug=1", "fence_apc ip=b plug=1 as_fallback=true")]
    [InlineData("a 40, b 40", "fence_virsh ip=a plug=guest", "fence_apc ip=b plug=1")]
    [InlineData("a 40, b 40", "fence_pve ip=a plug=101", "fence_pve ip=b plug=101")]
    [InlineData("a 60", "fence_ipmilan ip=a", "fence_ipmilan ip=a off_within=60s")]
    [InlineData("a 95", "fence_ipmilan ip=a power_timeout=60")]
    public void Outlets_share_a_level_and_each_device_gets_its_time(string expected, params string[] commands) =>
        Assert.Equal(expected, Add(null, commands));

    [Theory]
    [InlineData("20", "2", "a 45")]
    [InlineData("150", "0", "a 215")]
    [InlineData("9000", "0", "a 600")]
    public void Time_follows_from_the_metadata_of_the_agent(string timeout, string wait, string expected)
    {
        var metadata = new FenceAgentMetadata([new("power_timeout", false, "", timeout), new("power_wait", false, "", wait)], []);

        Assert.Equal(expected, Add(metadata, "fence_ipmilan ip=a"));
    }

    [Theory]
    [InlineData("fence_apc", "plug=1", true)]
    [InlineData("/own", "cuts=power", true)]
    [InlineData("some-program", "plug=1", false)]
    public void Only_a_fence_agent_is_asked_for_its_metadata(string agent, string setting, bool isAsked) =>
        Assert.Equal(isAsked, FenceEdits.IsPowerAgent(agent, [setting]));

    private static string Add(FenceAgentMetadata? metadata, params string[] commands)
    {
        var editor = commands.Select(static command => command.Split(' ')).Aggregate(
            new YamlEditor("m.yaml", File), (each, words) => each.WithFenceDevice("n1", words[0], words[1..], false, metadata));
        var result = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(editor.Text), null);
        var levels = Assert.IsType<ClusterConfiguration>(result.Configuration).Nodes[0].FencingLevels;
        Assert.DoesNotContain(levels.SelectMany(static level => level), static device => device.HasDefaultOffTimeout);
        return string.Join(", ", levels.Select(static level => string.Join('+', level.Select(Format))));

        static string Format(FenceDevice device) => $"{device.Address} {(int)device.OffWithin.TotalSeconds}";
    }
}
