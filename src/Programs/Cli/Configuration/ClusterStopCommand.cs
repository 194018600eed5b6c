using System.CommandLine;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr cluster stop</c>. The local daemon exits only after the resources of all members have stopped.</summary>
internal static class ClusterStopCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var wait = new Option<string>("--wait")
        {
            Description = "How long to wait for the resources to stop and the local daemon to exit.",
            HelpName = "DURATION",
            DefaultValueFactory = static _ => "1h",
        };
        var yes = new Option<bool>("--yes") { Description = "Do not ask for confirmation." };
        var force = new Option<bool>("--force") { Description = "Stop despite a client, a hold, a restart or the lack of quorum." };
        var command = new Command("stop", "Stop all resources in order, and then the daemons of all members.") { wait, yes, force };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = OptionValues.ParseDuration(parse, wait, TimeSpan.FromMilliseconds(1), NodeStopCommand.WaitMax);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var status = await context.ReadStatusAsync(daemon, cancellationToken);
            if (!parse.GetValue(yes))
                await Prompt.RequireConfirmationAsync(
                    context, Escape.ForTerminal($"Stop all resources and daemons of {status.Cluster}?"), cancellationToken);
            var request = new StopClusterRequest { Force = parse.GetValue(force), Wait = true };
            var response = await (context with { Timeout = limit }).WithinTimeoutAsync(
                "waiting for the members to stop",
                token => daemon.CallAsync(
                    "Stopping the cluster", call => daemon.RawAdminService.StopClusterAsync(request, call.WithDeadline(DateTime.MaxValue)),
                    token),
                cancellationToken);
            await NodeStopCommand.WaitForExitAsync(context, status, context.Socket, null, limit, cancellationToken);
            context.WriteResult(
                () => new ClusterStopJson(
                    response.Members, response.Absent, response.Remaining, response.Held, response.Unconfirmed, response.Unaccounted),
                string.Join("; ", Describe(status.Cluster, response)));
            return response.Remaining.Count + response.Unconfirmed.Count + response.Unaccounted.Count == 0
                ? ExitCode.Ok
                : ExitCode.Failed;
        });
    }

    private static IEnumerable<string> Describe(string cluster, StopClusterResponse response)
    {
        var stopped = response.Members.Except(response.Unconfirmed).ToList();
        if (stopped.Count > 0) yield return $"{cluster} was stopped on {NameListFormatter.Join(stopped)}";
        if (response.Unconfirmed.Count > 0) yield return $"the stop is not confirmed on {NameListFormatter.Join(response.Unconfirmed)}";
        if (response.Absent.Count > 0) yield return $"absent and not reached: {NameListFormatter.Join(response.Absent)}";
        List<string> running = [.. response.Unaccounted, .. response.Remaining];
        if (running.Count > 0) yield return $"{NameListFormatter.Join(running)} may still be running";
        if (response.Held.Count > 0) yield return $"a hold keeps {NameListFormatter.Join(response.Held)} running";
    }
}
