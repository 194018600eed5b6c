using System.Runtime.CompilerServices;
using Membership.KeeperContract;

namespace Membership.Keeper.Ocf.Shims;

/// <summary>The run or probe whose agent calls a shim.</summary>
/// <param name="Resource">The resource's name, which is <c>NAME@NODE</c> for a copy.</param>
/// <param name="IsProbe">Whether the agent runs for a scan, while the keeper does not hold the resource.</param>
/// <param name="ReportFailure">Makes the run fail. The argument is the command with which the agent asked for that.</param>
internal sealed record ShimCaller(
    string Resource, OcfAgent Agent, Func<bool> HasLeaseEnded, bool IsProbe = false, Action<string>? ReportFailure = null);

/// <summary>One call of a Pacemaker command.</summary>
/// <param name="Caller">Null if the process belongs to no current run or probe, or has cleared its environment.</param>
internal sealed record ShimCall(string Command, IReadOnlyList<string> Arguments, ShimCaller? Caller, OcfNodeState Node)
{
    /// <summary>The state of a call that waits for the daemon, which is executed again after each answer.</summary>
    public StrongBox<Task<string?>?> Waiting { get; init; } = new();

    /// <summary>Returns the cluster's state. A node whose lease has expired has no quorum, whatever its daemon reported last.</summary>
    /// <exception cref="ShimRefusalException">No daemon has sent the state yet.</exception>
    public KeeperCommand.SetClusterState GetCluster()
    {
        var cluster = Node.Cluster;
        if (!cluster.Nodes.Any(node => node.Name == cluster.Node))
            throw new ShimRefusalException(
                ShimReply.NotConnected, "membershipd has not reported the cluster's state yet", isReported: false);
        return cluster with { IsQuorate = cluster.IsQuorate && Caller?.HasLeaseEnded() != true };
    }

    /// <exception cref="ShimRefusalException">The caller is unknown.</exception>
    public ShimCaller RequireCaller() =>
        Caller ?? throw new ShimRefusalException(ShimReply.NotPermitted, "the calling process belongs to no running OCF resource");
}

/// <summary>The exit code and output of a shim. The lines go to standard error unless the exit code is 0.</summary>
/// <remarks>The exit codes are Pacemaker's, because agents test for them.</remarks>
internal sealed record ShimReply(int ExitCode, IReadOnlyList<string> Lines)
{
    public const int Unimplemented = 3;
    public const int NotPermitted = 4;
    public const int UsageError = 64;
    public const int InvalidValue = 65;
    public const int NotConnected = 102;
    public const int NotFound = 105;

    /// <summary>Stands for a reply that is not known yet.</summary>
    public static ShimReply Pending { get; } = new(-1, []);

    public static ShimReply Success(params IEnumerable<string> lines) => new(0, [.. lines]);
}

/// <summary>A call that the keeper does not serve.</summary>
/// <param name="isReported">Whether the operator is warned, in addition to the message in the resource's log.</param>
internal sealed class ShimRefusalException(int exitCode, string message, bool isReported = true) : Exception(message)
{
    public int ExitCode => exitCode;

    public bool IsReported => isReported;
}

/// <summary>The version of Pacemaker that the shims imitate. Agents choose options and output formats by it.</summary>
internal static class PacemakerVersion
{
    public const string Release = "2.1.5";
    public const string FeatureSet = "3.16.2";
}
