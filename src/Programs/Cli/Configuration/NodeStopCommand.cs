using System.CommandLine;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr node stop</c>, which asks a daemon to leave the cluster gracefully and waits until it has exited.</summary>
internal static class NodeStopCommand
{
    public static readonly TimeSpan WaitMax = TimeSpan.FromHours(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var node = new Argument<string?>("NAME")
        {
            Description = "The node to stop, as a safety check: the command fails if the daemon belongs to another node (default: "
                + "the daemon's node).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var at = new Option<string?>("--at")
        {
            Description = "The endpoint of the daemon to stop, if it differs from --socket: a socket path or https://HOST:PORT.",
            HelpName = "PATH",
        };
        var wait = new Option<string>("--wait")
        {
            Description = "How long to wait for the daemon to exit. If the quorum ends with this node, the default is 1h.",
            HelpName = "DURATION",
            DefaultValueFactory = static _ => "30s",
        };
        var force = new Option<bool>("--force") { Description = "Stop the daemon even if a client, such as Pacemaker, objects." };
        var yes = new Option<bool>("--yes") { Description = "Do not ask on a terminal if services would stop or the quorum would end." };
        var command = new Command(
            "stop",
            "Make the local daemon, or the one given with --at, leave the cluster and exit. Waits until the node has left the view.")
            {
                node,
                at,
                wait,
                force,
                yes,
            };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = OptionValues.ParseDuration(parse, wait, TimeSpan.FromMilliseconds(1), WaitMax);
            var endpoint = parse.GetValue(at) ?? context.Socket;
            await using var daemon = await context.ConnectAsync(endpoint, cancellationToken);
            var status = await context.ReadStatusAsync(daemon, cancellationToken);
            if (parse.GetValue(node) is { } name && name != status.NodeName)
                throw new CliException(
                    ErrorCatalogue.ConnectedToWrongNode, ("node", name), ("socket", endpoint), ("self", status.NodeName));
            var preview = await PreviewAsync(context, daemon, cancellationToken);
            if (DescribeHarm(status.NodeName, preview) is { } harm)
            {
                await host.Error.WriteLineAsync(Escape.ForTerminal($"warning: {harm}."));
                if (Prompt.IsAvailable(context) && !parse.GetValue(yes) && !parse.GetValue(force))
                    await Prompt.RequireConfirmationAsync(context, "Stop the node?", cancellationToken);
            }

            if (preview.EndsQuorum && parse.GetResult(wait) is not { Implicit: false }) limit = WaitMax;
            await RequestAsync(context, daemon, new LeaveRequest { Force = parse.GetValue(force) }, cancellationToken);
            var observerEndpoint = endpoint == context.Socket ? null : context.Socket;
            await WaitForExitAsync(context, status, endpoint, observerEndpoint, limit, cancellationToken);
            context.WriteResult(
                () => new NodeStopJson(status.Node, status.NodeName, Stopped: true),
                $"{status.NodeName} has left the cluster and its daemon has stopped");
            return ExitCode.Ok;
        });
    }

    /// <summary>Stops the command's own daemon, and waits until it has exited.</summary>
    public static async Task StopAsync(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken)
    {
        var status = await context.ReadStatusAsync(daemon, cancellationToken);
        await RequestAsync(context, daemon, new LeaveRequest(), cancellationToken);
        await WaitForExitAsync(context, status, context.Socket, null, WaitMax, cancellationToken);
    }

    private static Task<PreviewLeaveResponse> PreviewAsync(
        CommandContext context, MembershipClient daemon, CancellationToken cancellationToken) =>
        context.WithinTimeoutAsync(
            "predicting the effect of the stop", token =>
                daemon.CallAsync("Previewing the stop", call => daemon.RawAdminService.PreviewLeaveAsync(new(), call), token),
            cancellationToken);

    private static string? DescribeHarm(string node, PreviewLeaveResponse preview) => preview switch
    {
        { EndsQuorum: true, Stopping.Count: > 0 } =>
            $"the cluster has no quorum without {node}, so {NameListFormatter.Join(preview.Stopping)} will be stopped first",
        { EndsQuorum: true } => $"the cluster has no quorum without {node}",
        { Stopping.Count: > 0 } => $"{NameListFormatter.Join(preview.Stopping)} will be stopped, and no other node can take over",
        _ => null,
    };

    private static Task<LeaveResponse> RequestAsync(
        CommandContext context, MembershipClient daemon, LeaveRequest request, CancellationToken cancellationToken) =>
        context.WithinTimeoutAsync(
            "asking the daemon to leave", token =>
                daemon.CallAsync("Leaving", call => daemon.RawAdminService.LeaveAsync(request, call), token),
            cancellationToken);

    // The daemon has exited when its endpoint is unreachable or a different incarnation responds. With --at, first wait until the daemon at
    // --socket reports a view without the node.
    public static async Task WaitForExitAsync(
        CommandContext context,
        GetStatusResponse leavingNode,
        string endpoint,
        string? observerEndpoint,
        TimeSpan limit,
        CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(limit, context.Host.Time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, deadline.Token);
        try
        {
            if (observerEndpoint is not null)
                await WaitUntilOutOfViewAsync(context, leavingNode.Node, observerEndpoint, linked.Token);
            while (await IsStillRunningAsync(context, leavingNode.Boot, endpoint, linked.Token))
                await Task.Delay(PollInterval, context.Host.Time, linked.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new CliException(
                ErrorCatalogue.LeaveTimedOut, ("node", leavingNode.NodeName), ("limit", DurationAndSizeText.FormatDuration(limit)));
        }
    }

    private static async Task WaitUntilOutOfViewAsync(
        CommandContext context, uint node, string observerEndpoint, CancellationToken cancellationToken)
    {
        await using var daemon = await context.ConnectAsync(observerEndpoint, cancellationToken);
        await using var views =
            new WatchStream<View>(context, "waiting for the current view", token => daemon.WatchViewsAsync(0, token), cancellationToken);
        View view;
        do view = await views.NextAsync();
        while (view.Transitional || view.Members.Any(member => member.Node == node));
    }

    private static async Task<bool> IsStillRunningAsync(
        CommandContext context, string incarnation, string endpoint, CancellationToken cancellationToken)
    {
        try
        {
            await using var daemon = await context.ConnectAsync(endpoint, cancellationToken);
            return (await context.ReadStatusAsync(daemon, cancellationToken)).Boot == incarnation;
        }
        catch (CliException failure) when (failure.Entry.ExitCode == ExitCode.Unreachable)
        {
            return false;
        }
        catch (CliException leaving) when (leaving.Entry == ErrorCatalogue.TimedOut || leaving.Entry == ErrorCatalogue.CertificateRefused)
        {
            // The daemon is still shutting down. It accepted this certificate earlier, so an apparent rejection is only a connection closed
            // early.
            return true;
        }
    }
}
