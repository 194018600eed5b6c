using Membership.V1;

namespace Membership.Configuration;

/// <summary>Words <see cref="ConfigurationState.HowToApply"/>, for the daemon and for <c>mbr</c>.</summary>
public static class ApplyAdvice
{
    /// <summary>Returns the command that applies a file.</summary>
    public static string GetCommand(ApplyMethod method) => method == ApplyMethod.Apply ? "mbr config apply" : "mbr config reload";

    /// <summary>Returns how to apply the edited file of the node that the operator works on.</summary>
    public static string ForOwnFile(ApplyMethod method) => method == ApplyMethod.Apply
        ? "on this node, run: mbr config apply"
        : "copy the same file to all nodes, then run this once on any node: mbr config reload";

    /// <summary>Returns how to apply the file that a reload has compared with the active configuration.</summary>
    public static string ForOwnFile(ReloadResponse response) =>
        (response.HowToApply == ApplyMethod.Apply ? ForManualSettings(response.Differences) : null) ?? ForOwnFile(response.HowToApply);

    /// <summary>Returns how a managed cluster takes settings that it cannot distribute, or null if there is none among these.</summary>
    public static string? ForManualSettings(IEnumerable<ConfigurationDifference> differences)
    {
        var names = differences.Select(static each => each.What).Where(ConfigurationKeys.IsManual).ToList();
        if (names.Count == 0) return null;

        // A daemon starts with the settings on which the members last agreed, so the reload must come first.
        var steps = names.Exists(static name => ConfigurationKeys.FindScope(name) == KeyScope.FullRestart)
            ? "while all nodes are up, copy the file to them and run mbr config reload; stop the daemons of all nodes, and start them"
            : "copy the file to all nodes, and restart the daemons one at a time";
        return $"to change {string.Join(", ", names)}, run mbr cluster unmanage on each node; {steps}; run mbr cluster manage on each";
    }

    /// <summary>Returns how to apply a file once its error is corrected.</summary>
    public static string AfterError(MistakeKind kind, ApplyMethod method) => kind == MistakeKind.KeyFile && method == ApplyMethod.Apply
        ? "to replace the key files, run: mbr key rotate"
        : ForOwnFile(method);

    /// <summary>Returns how to end a difference between the nodes' files.</summary>
    public static string ForDifferingFiles(ApplyMethod method) => method == ApplyMethod.Apply
        ? "on the node with the correct file, run: mbr config apply"
        : "copy the correct file to each node, then run once: mbr config reload";
}
