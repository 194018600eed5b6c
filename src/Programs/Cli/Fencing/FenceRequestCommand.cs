using System.CommandLine;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary><c>mbr fence request</c>: the fence agent of a clone that recovers from the loss of a peer itself, such as dlm.</summary>
internal static class FenceRequestCommand
{
    public static Command Create(CliHost host)
    {
        var name = new Argument<string>("NODE") { Description = "Node ID or name. An ID takes precedence." };
        var clone = new Option<string>("--for")
        {
            Description = "The resource with copies that has lost its peer on the node.",
            HelpName = "RESOURCE",
            Required = true,
        };
        return new Command(
            "request",
            "For agents: have a node fenced unless its copy of a resource is known to be stopped, and wait until either is proved. "
            + "Does not ask for confirmation. Ending the command withdraws the request.") { name, clone }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var (node, resource) = (parse.GetRequiredValue(name), parse.GetRequiredValue(clone));
                await using var daemon = await context.ConnectAsync(
                    context.Socket, cancellationToken, static options => options.CallTimeout = Timeout.InfiniteTimeSpan);
                var table = await FencingStateReader.ReadAsync(context, daemon, cancellationToken);

                // Agents pass IDs, and one node's name may be another node's ID.
                var machine = table.Machines.FirstOrDefault(each => $"{each.Node}" == node) ?? FencingStateReader.FindNode(table, node);
                var evidence = await (context with { Timeout = Timeout.InfiniteTimeSpan }).WithinTimeoutAsync(
                    $"requesting fencing of {machine.Name}", token => daemon.Fencing.RequestAsync(machine.Node, resource, token),
                    cancellationToken);
                var isDown = evidence == FencingEvidence.NodeDown;
                context.WriteResult(
                    () => new FenceRequestJson(
                        machine.Node, machine.Name, isDown ? FenceRequestJson.NodeDown : FenceRequestJson.CopyStopped),
                    isDown ? $"{machine.Name} is confirmed down" : $"{resource} is stopped on {machine.Name}");
                return ExitCode.Ok;
            });
    }
}
