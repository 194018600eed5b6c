using Membership.V1;

namespace Membership.Configuration;

/// <summary>Words <see cref="ConfigurationState.HowToApply"/>, for the daemon and for <c>mbr</c>.</summary>
/// <remarks>An older daemon reports no method, and gets the advice for a manual setup.</remarks>
public static class ApplyAdvice
{
    /// <summary>Returns the command that applies a file.</summary>
    public static string GetCommand(ApplyMethod method) => method == ApplyMethod.Apply ? "mbr config apply" : "mbr config reload";

    /// <summary>Returns how to apply the edited file of the node that the operator works on.</summary>
    public static string ForOwnFile(ApplyMethod method) => method == ApplyMethod.Apply
        ? "on this node, run: mbr config apply"
        : "copy the same file to all nodes, then run this once on any node: mbr config reload";

    /// <summary>Returns how to apply a file once its error is corrected.</summary>
    public static string AfterError(MistakeKind kind, ApplyMethod method) => kind == MistakeKind.KeyFile && method == ApplyMethod.Apply
        ? "to replace the key files, run: mbr key rotate"
        : ForOwnFile(method);

    /// <summary>Returns how to end a difference between the nodes' files.</summary>
    public static string ForDifferingFiles(ApplyMethod method) => method == ApplyMethod.Apply
        ? "on the node with the correct file, run: mbr config apply"
        : "copy the correct file to each node, then run once: mbr config reload";
}
