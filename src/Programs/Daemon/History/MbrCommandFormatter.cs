using Membership.Daemon.Access;
using Membership.V1;

namespace Membership.Daemon.History;

/// <summary>
/// Describes a state-changing API call as the <c>mbr</c> command that makes it. A call through the SDK is shown the same way.
/// </summary>
internal static class MbrCommandFormatter
{
    private const int ArgumentLengthMax = 100;
    private const int ListedNodesMax = 64;

    /// <summary>Returns a sentence such as "root ran `mbr resource clear web` on n1".</summary>
    /// <param name="localNode">The name of the node that received the call.</param>
    /// <param name="nameOf">Returns the name of a node id.</param>
    public static string Describe(AuditedCall call, string localNode, Func<uint, string> nameOf) =>
        FindCommand(call.Request, nameOf) is { } command
            ? $"{call.User} ran `mbr {command}` on {localNode}"
            : $"{call.User} {DescribeWithoutCommand(call, nameOf)} on {localNode}";

    private static string? FindCommand(object? request, Func<uint, string> nameOf) => request switch
    {
        ActOnResourceRequest resource => FindResourceCommand(resource, nameOf),
        StartResourceWithoutRequest start =>
            $"resource start {Escape(start.Name)}"
            + string.Concat(start.Nodes.Distinct().Take(ListedNodesMax).Select(node => $" --without {nameOf(node)}")),
        ConfirmResourceStoppedRequest stop => $"resource confirm-stopped {Escape(stop.Name)} {nameOf(stop.Node)}",
        PromoteCopyRequest copy => $"resource promote {Escape(copy.Name)} {nameOf(copy.Node)}{(copy.LoseWrites ? " --lose-writes" : "")}"
            + string.Concat(copy.StayedDown.Select(node => $" --stayed-down {nameOf(node)}")),
        RebuildCopyRequest copy => $"resource rebuild {Escape(copy.Name)} {nameOf(copy.Node)}",
        SetBalancerServerRequest server => FindBalancerCommand(server, $"{Escape(server.Name)} {Escape(server.Server)}"),
        SetNodeStandbyRequest node => $"node {(node.Standby ? "standby" : "online")} {nameOf(node.Node)}",
        ConfirmNodeDownRequest node => $"node confirm-down {nameOf(node.Node)}",
        AcceptCheckpointLossRequest => "checkpoint accept-loss",
        LeaveRequest leave => leave.Force ? "node stop --force" : "node stop",
        StopClusterRequest stop => stop.Force ? "cluster stop --force" : "cluster stop",
        SwitchMachineRequest power => $"fence {(power.On ? "on" : "off")} {nameOf(power.Node)}",
        RequestFencingRequest fencing => $"fence request {nameOf(fencing.Node)} --for {fencing.Resource}",
        SetVotesRequest votes => $"quorum set-votes {nameOf(votes.Node)} {votes.Votes}",
        SetExpectedVotesRequest expected => $"quorum set-expected {expected.Votes}",
        CancelWaitForAllRequest => "quorum cancel-wait-for-all",
        ReloadRequest { Everywhere: true } => "config reload",
        TestMachineRequest test => $"fence test {nameOf(test.Node)}",
        CreateLoginRequest => "page login",
        RevokeLoginsRequest { Id: not "" } logins => $"page revoke {Escape(logins.Id)}",
        RevokeLoginsRequest logins => logins.User is "" ? "page revoke --all" : $"page revoke --user {Escape(logins.User)}",
        RotateKeyRequest => "key rotate",
        ApplyConfigurationRequest { Command: "" or "config apply" } apply => apply.Overwrite ? "config apply --overwrite" : "config apply",
        TestAlertsRequest test => test.Name is "" ? "alert test" : $"alert test {Escape(test.Name)}",
        HideProblemRequest { ForMs: 0 } problem => $"problem show {Escape(problem.Id)}",
        HideProblemRequest problem => $"problem hide {Escape(problem.Id)} --for {FormatDuration(problem.ForMs)}",
        _ => null,
    };

    private static string? FindBalancerCommand(SetBalancerServerRequest request, string arguments) => request.Mode switch
    {
        BalancerServerMode.Enabled => $"balancer enable {arguments}",
        BalancerServerMode.Drained => $"balancer drain {arguments}",
        BalancerServerMode.Disabled => $"balancer disable {arguments}",
        _ => request.HasWeight ? $"balancer weight {arguments} {request.Weight}" : null,
    };

    private static string? FindResourceCommand(ActOnResourceRequest request, Func<uint, string> nameOf)
    {
        var name = Escape(request.Name);
        return (request.Action, request.Node) switch
        {
            (ResourceAction.Move, 0) => $"resource move {name}",
            (ResourceAction.Move, var node) => $"resource move {name} {nameOf(node)}",
            (ResourceAction.Clear, 0) => $"resource clear {name}",
            (ResourceAction.Clear, var node) => $"resource clear {name} --node {nameOf(node)}",
            (ResourceAction.Start, _) => $"resource start {name}",
            (ResourceAction.Stop, _) => $"resource stop {name}",
            (ResourceAction.StopUnmanaged, var node) => $"resource stop {name} --unmanaged-on {nameOf(node)}",
            (ResourceAction.Restart, _) => $"resource restart {name}",
            (ResourceAction.Hold, _) => $"resource hold {name}",
            (ResourceAction.Release, _) => $"resource release {name}",
            _ => null,
        };
    }

    private static string DescribeWithoutCommand(AuditedCall call, Func<uint, string> nameOf) => call.Request switch
    {
        RevokeLocksRequest locks => $"revoked the locks of session {locks.Session} of {nameOf(locks.Node)} with `mbr lock release`",
        ExpelRequest expel => $"expelled {nameOf(expel.Node)} ({Escape(expel.Reason)})",
        // The client names the command, so the sentence itself must state what the call did.
        ApplyConfigurationRequest apply =>
            $"changed the configuration with `mbr {Escape(apply.Command)}{(apply.Overwrite ? " --overwrite" : "")}`",
        ReloadRequest => "reloaded the local configuration file",
        SetFaultsRequest { Faults.Count: 0 } => "removed all injected network faults",
        SetFaultsRequest faults => $"injected {Plural.Format(faults.Faults.Count, "network fault")}",
        FreezeRequest freeze => $"froze the daemon for {FormatDuration(freeze.DurationMs)}",
        _ => $"called {call.Method}",
    };

    private static string Escape(string argument) => Printable.Escape(argument, ArgumentLengthMax);

    // Works on any value, because rejected requests are recorded too.
    private static string FormatDuration(long milliseconds) => milliseconds switch
    {
        _ when milliseconds % 3_600_000 == 0 => $"{milliseconds / 3_600_000}h",
        _ when milliseconds % 60_000 == 0 => $"{milliseconds / 60_000}m",
        _ when milliseconds % 1000 == 0 => $"{milliseconds / 1000}s",
        _ => $"{milliseconds}ms",
    };
}
