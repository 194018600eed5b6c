using System.Text.RegularExpressions;
using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Warns of programs that fence a node as soon as it leaves the membership, under timeouts that a hiccup exceeds.</summary>
internal static partial class ShortTimingCheck
{
    private static readonly TimeSpan LinkDownTimeoutMin = TimeSpan.FromSeconds(2);

    public static void Warn(YamlMapBinder file, ClusterConfiguration configuration)
    {
        var linkDown = configuration.Timing.LinkDownTimeout;
        if (linkDown >= LinkDownTimeoutMin) return;
        if (configuration.Resources.FirstOrDefault(UsesCorosyncClient) is not { } client) return;
        file.AddWarning(
            WarningKind.ShortTiming, "timing",
            $"drops a node after {Units.Format(linkDown)} of silence. {Printable.Escape(client.ConfiguredName)} uses dlm or Pacemaker, "
            + "which get no grace and have that node fenced at once. Use timing: wan.");
    }

    private static bool UsesCorosyncClient(ResourceSpec spec) => new[]
    {
        spec.FindSettings<MountSettings>()?.Fstype, spec.FindSettings<SystemdSettings>()?.Unit, spec.FindSettings<ScriptSettings>()?.Script,
        spec.FindSettings<ProcessSettings>()?.Command.ElementAtOrDefault(0), spec.FindSettings<OcfSettings>()?.Agent,
    }.Concat(spec.FindSettings<OcfSettings>()?.Parameters?.Values ?? []).OfType<string>().Any(CorosyncClientName().IsMatch);

    [GeneratedRegex(@"(^|[/:])(gfs2|ocfs2|controld|dlm|dlm_controld|pacemaker|pacemakerd)(\.service)?\z")]
    private static partial Regex CorosyncClientName();
}
