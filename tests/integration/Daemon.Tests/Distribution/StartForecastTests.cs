using Membership.Daemon.Configuration.Review;
using Membership.Distribution;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;

namespace Membership.Daemon.Tests.Distribution;

/// <summary>Tests that the refusal of a change names what the nodes lack.</summary>
public sealed class StartForecastTests
{
    private const string Health = """ "health":{"command":["/bin/ture","-q"]} """;

    private static readonly NodeId Standby = NodeIdAt(1);
    private static readonly ResourceStatus Running = CreateResourceStatus(ResourceState.Running);

    [Theory]
    [InlineData("systemd", """ "unit":"ngnix.service" """, NotReadyCause.UnitMissing, "unit is not installed (ngnix.service)")]
    [InlineData("process", $""" "command":["/bin/slep","9"],{Health}""", NotReadyCause.ProgramMissing, "not executable (/bin/slep).")]
    [InlineData("process", $""" "command":["/bin/sleep"],{Health}""", NotReadyCause.HealthCommandMissing,
        ", its health command is missing or not executable (/bin/ture).")]
    [InlineData("process", """ "command":["/bin/sleep"],"user":"nobdy" """, NotReadyCause.AccountMissing, "does not exist (nobdy)")]
    [InlineData("script", """ "script":"apahce" """, NotReadyCause.ScriptMissing, "(apahce)")]
    [InlineData("mount", """ "device":"/dev/sbd","at":"/srv" """, NotReadyCause.DeviceMissing, "(/dev/sbd)")]
    [InlineData("ip", """ "address":"192.0.2.1/24","interface":"eht0" """, NotReadyCause.InterfaceMissing, "(eht0)")]
    public void Refusal_names_the_missing_item(string type, string settings, NotReadyCause cause, string expected)
    {
        var forecast = new StartForecast(CreateFailoverState(Running), [new ResourceSpec("web", type, $"{{{settings}}}")], [Standby]);

        var objection = forecast.FindObjection(new Dictionary<NodeId, BundleFindings> { [Standby] = new([new("web", cause)], false) });

        Assert.Contains(expected, objection?.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("systemd", """ "unit":"web.service" """, ", its health command is missing or not executable (/bin/ture).")]
    [InlineData("process", """ "command":["/bin/web"] """, "(/bin/web), or its health command is missing or not executable (/bin/ture).")]
    public void Missing_program_of_an_unchanged_resource_may_be_its_health_command(string type, string settings, string expected)
    {
        var spec = new ResourceSpec("web", type, $"{{{settings},{Health}}}");
        var state = CreateFailoverState(Running with { Spec = spec, NotReady = [new(Standby, NotReadyCause.ProgramMissing)] });

        var objection = new StartForecast(state, [spec], [Standby]).FindObjection(new Dictionary<NodeId, BundleFindings>());

        Assert.Contains(expected, objection?.ToString(), StringComparison.Ordinal);
    }
}
