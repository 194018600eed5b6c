using System.Text.RegularExpressions;

namespace Membership.Configuration;

/// <summary>Warns of programs that fence a node as soon as it leaves the membership, under timeouts that a hiccup exceeds.</summary>
internal static partial class ShortTimingCheck
{
    private static readonly TimeSpan LinkDownTimeoutMin = TimeSpan.FromSeconds(2);

    public static void Warn(YamlMapBinder file, ClusterConfiguration configuration)
    {
        var linkDown = configuration.Timing.LinkDownTimeout;
        if (linkDown >= LinkDownTimeoutMin) return;
        if (configuration.Resources.FirstOrDefault(static each => NamesCorosyncClient().IsMatch(each.Settings)) is not { } client) return;
        file.AddWarning(
            "timing",
            $"drops a node after {Units.Format(linkDown)} of silence. {Printable.Escape(client.ConfiguredName)} uses dlm or Pacemaker, "
            + "which get no grace and have that node fenced at once. Use timing: wan.");
    }

    [GeneratedRegex("""["/:](gfs2|ocfs2|controld|dlm|dlm_controld|pacemaker|pacemakerd)(\.service)?" """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex NamesCorosyncClient();
}
