using System.Globalization;
using Membership.Changes;
using Membership.Client;
using Membership.V1;
using Membership.Web;

namespace Membership.Page;

/// <summary>A command that a button of the page runs.</summary>
/// <param name="Command">The <c>mbr</c> command line that does the same.</param>
/// <param name="Run">Makes the call, and returns a sentence with its result.</param>
internal sealed record PageAction(string Command, Func<MembershipClient, CancellationToken, Task<string>> Run)
{
    /// <summary>The time that fence devices get to respond, as for <c>mbr fence test</c>.</summary>
    private static readonly TimeSpan FenceTestTime = TimeSpan.FromMinutes(1);

    /// <summary>Whether the page shows a what-if result first. The action is then refused if its effect has changed since.</summary>
    public bool IsSimulated { get; private init; }

    /// <summary>Returns the actions among the query's parameters, such as <c>hold=web</c> or <c>drain=lb/10.0.0.1</c>.</summary>
    public static List<PageAction> ParseAll(IEnumerable<(string Name, string Value)> query, ResourceTable table) =>
        [.. query.Select(each => Parse(each.Name, each.Value, table)).OfType<PageAction>()];

    public static string GetNodeName(ResourceTable table, uint node) =>
        table.Nodes.FirstOrDefault(each => each.Node == node)?.Name ?? $"{node}";

    private static PageAction? Parse(string key, string value, ResourceTable table)
    {
        var parts = value.Split('/', 2);
        var node = uint.TryParse(parts[^1], NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : 0;
        return (key, parts, WhatIfQueryParser.Parse([(key, value)]).Suppositions.FirstOrDefault()) switch
        {
            (_, _, { Standby: { } standby }) => Create(
                $"node {key} {GetNodeName(table, node)}", isSimulated: true,
                (daemon, token) => daemon.Resources.SetStandbyAsync(standby.Node, standby.Standby, token),
                after => standby.Standby ? MissedCommand.Find(after, standby.Node) : null),
            (_, _, { Act: { } act }) => Create(
                $"resource {key} {act.Name}{(act.Node == 0 ? "" : $" {GetNodeName(table, act.Node)}")}", isSimulated: true,
                (daemon, token) => daemon.CallAsync(
                    "Changing the resource", call => daemon.RawResourceService.ActOnResourceAsync(act, call), token),
                change => act is { Action: ResourceAction.Stop or ResourceAction.Restart or ResourceAction.Hold }
                    or { Action: ResourceAction.Move, Node: > 0 }
                    ? MissedCommand.Find(table, change.Companions.Prepend(change.Resource))
                    : null),
            ("promote", [[_, ..] name, _], _) when node > 0 => Create(
                $"resource promote {name} {GetNodeName(table, node)}", isSimulated: false,
                (daemon, token) => daemon.Resources.PromoteAsync(name, node, token), static _ => null),
            ("drain" or "enable", [[_, ..] name, [_, ..] server], _) => Create(
                $"balancer {key} {name} {server}", isSimulated: false,
                (daemon, token) => daemon.Resources.SetServerModeAsync(
                    name, server, key == "drain" ? BalancerServerMode.Drained : BalancerServerMode.Enabled, token),
                change => key == "drain" ? MissedCommand.Find(table, [change.Resource]) : null),
            ("fence-test", [_], _) when node > 0 => new PageAction(
                $"mbr fence test {GetNodeName(table, node)}",
                (daemon, token) => TestFenceDevicesAsync(daemon, node, GetNodeName(table, node), token)),
            _ => null,
        };
    }

    private static PageAction Create<T>(
        string command, bool isSimulated, Func<MembershipClient, CancellationToken, Task<T>> call, Func<T, MissedCommand?> findMissed) =>
        new($"mbr {command}", async (daemon, token) =>
            $"The cluster has accepted `mbr {command}`{(findMissed(await call(daemon, token)) is { } missed ? $", but {missed}" : "")}.")
        { IsSimulated = isSimulated };

    private static async Task<string> TestFenceDevicesAsync(
        MembershipClient daemon, uint node, string name, CancellationToken cancellationToken)
    {
        await using var patient = daemon.WithExtraTime(FenceTestTime);
        var test = await patient.Fencing.TestAsync(node, cancellationToken);
        var reason = $"{test.Reason.TrimEnd('.')}.{(test.Silent.Length > 0 ? $" But {test.Silent.TrimEnd('.')}." : "")}";
        reason = reason.Replace('`', '\'');   // It quotes the fence agent, and the page shows text in backticks as a command.
        return test.Answer is PowerAnswer.On or PowerAnswer.Off
            ? $"{name} is {(test.Answer == PowerAnswer.On ? "on" : "off")} according to its fence devices: {reason}"
            : throw new RefusedRequestException(System.Net.HttpStatusCode.Conflict, $"The fence devices of {name} do not respond: {reason}");
    }
}
