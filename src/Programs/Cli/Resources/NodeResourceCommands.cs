using System.CommandLine;
using System.Globalization;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>
/// <c>mbr node standby</c>, <c>online</c> and <c>confirm-down</c>: operator commands on a node that affect resource placement.
/// </summary>
internal static class NodeResourceCommands
{
    /// <summary>Builds <c>node standby</c>.</summary>
    public static Command CreateStandbyCommand(CliHost host) => CreateChangeCommand(
        host, "standby",
        "Move all resources off a node and keep them off until the node is set online again. The node remains a voting member.",
        static (resources, node, token) => resources.SetStandbyAsync(node, true, token), "is in standby");

    /// <summary>Builds <c>node online</c>.</summary>
    public static Command CreateOnlineCommand(CliHost host) => CreateChangeCommand(
        host, "online", "Take a node out of standby, so that it can run resources again.",
        static (resources, node, token) => resources.SetStandbyAsync(node, false, token), "is online");

    /// <summary>Builds <c>node confirm-down</c>.</summary>
    public static Command CreateConfirmDownCommand(CliHost host) => CreateChangeCommand(
        host, "confirm-down",
        "Confirm that a missing node is down, so that its exclusive resources can start elsewhere. "
        + "Use this only if the host has been powered off or rebooted since the time that mbr why shows for the resource. "
        + "A stopped daemon or a paused host is not enough. Any resource still running there will run twice (split brain).",
        static (resources, node, token) => resources.ConfirmDownAsync(node, token), "is confirmed down",
        static node => $"If {node.Name} still runs, its resources will run twice. Has its host been powered off{DescribeReboot(node)}?");

    private static Command CreateChangeCommand(
        CliHost host,
        string commandName,
        string description,
        Func<ResourceClient, uint, CancellationToken, Task<ResourceTable>> change,
        string resultText,
        Func<ResourceNode, string>? question = null)
    {
        var name = new Argument<string>("NODE") { Description = "Node name or ID." };
        var wait = ResourceWaiter.CreateWaitOption();
        var yes = new Option<bool>("--yes") { Description = "Do not ask. Without a terminal, or with --json, the command never asks." };
        var command = new Command(commandName, description) { name, wait };
        if (question is not null) command.Options.Add(yes);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var timeout = ResourceWaiter.ReadTimeout(parse, wait);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var before = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
            var target = ResourceTableReader.FindNode(before, parse.GetRequiredValue(name));
            var node = target.Node;

            // The daemon refuses a member, so there is nothing to ask about.
            if (question is not null && !target.Present && !parse.GetValue(yes) && Prompt.IsAvailable(context))
                await Prompt.RequireConfirmationAsync(context, Escape.ForTerminal(question(target)), cancellationToken);
            var after = await context.WithinTimeoutAsync(
                "changing the node", token => change(daemon.Resources, node, token), cancellationToken);
            var waiter = new ResourceWaiter(context, daemon, timeout);
            var moved = await waiter.WaitAsync(before, after, cancellationToken);
            var text = new ResourceFormatter(after);
            var pinned = after.Resources
                .Where(each => commandName == "standby" && each.Owner == node && (each.Held || each.PinnedBy is not ""))
                .OrderBy(static each => each.PinnedBy.Length == 0).ToList();
            if (pinned is [var first, ..] && timeout > TimeSpan.Zero)
                throw new CliException(
                    ErrorCatalogue.ResourceTargetNotReached,
                    ("resource", first.Name),
                    ("detail", $"the node is in standby, but {text.Describe(first)}. "
                        + $"Run: mbr resource release {(first.PinnedBy is "" ? first.Name : first.PinnedBy)}"));
            var changed = after.Nodes.FirstOrDefault(each => each.Node == node)?.Clone()
                ?? before.Nodes.First(each => each.Node == node).Clone();
            if (commandName == "standby") await waiter.WaitUntilVacatedAsync(after, changed, cancellationToken);
            changed.MissingSinceUnixMs = commandName == "confirm-down"
                ? before.Nodes.First(each => each.Node == node).MissingSinceUnixMs
                : 0;
            context.WriteResult(
                () => new ResourceNodeChangeJson(ResourceNodeJson.From(changed), moved.Select(each => ResourceJson.From(each, text))),
                string.Join(
                    "; ",
                    moved.Select(resource => $"{resource.Name} is {text.FormatState(resource)}").Concat(pinned.Select(text.Describe))
                        .Prepend($"{changed.Name} {resultText}{DescribeConfirmation(changed)}{(changed.StaysOff ? "; keep it powered off until it can reach the other nodes, because with its last known settings it would have quorum alone" : "")}")));
            return ExitCode.Ok;
        });
    }

    /// <summary>
    /// Spells out what the operator asserted with <c>confirm-down</c>. Returns an empty string if no resource was waiting for the node.
    /// </summary>
    private static string DescribeConfirmation(ResourceNode node) =>
        node.MissingSinceUnixMs == 0 ? "" : $": you confirm that its host has been powered off{DescribeReboot(node)}";

    private static string DescribeReboot(ResourceNode node) => node.MissingSinceUnixMs == 0
        ? ""
        : string.Create(
            CultureInfo.InvariantCulture,
            $" or rebooted since {DateTimeOffset.FromUnixTimeMilliseconds(node.MissingSinceUnixMs):yyyy-MM-dd HH:mm:ss} UTC");
}
