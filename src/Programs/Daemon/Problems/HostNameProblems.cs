namespace Membership.Daemon.Problems;

/// <summary>Detects host names in links that this node cannot resolve, or that resolve to a wrong address.</summary>
internal static class HostNameProblems
{
    /// <summary>Returns one problem for each faulty name.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts) => facts.HostNameFaults.Select(fault => new Problem(
        fault.IsMismatch ? ProblemKind.NameMismatch : ProblemKind.NameUnresolved, fault.Host, $"On {facts.Self.Name}, {fault.Text}.",
        $"Check DNS and /etc/hosts on {facts.Self.Name}: getent ahosts {fault.Host}")
    { IsObservedLocally = true });
}
