using System.CommandLine;
using Membership.Changes;
using Membership.Changes.Editing;
using Membership.Cli.Configuration;
using Membership.V1;

namespace Membership.Cli.Setup;

/// <summary>Implements <c>mbr cluster leave</c>, the reverse of <c>init</c> and <c>join</c>. It can be repeated at any point.</summary>
internal static class LeaveCommand
{
    private const string Question = "Stop this host's daemon for good, and delete its key, its secret files and its state?";

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var force = new Option<bool>("--force")
        {
            Description = "Do not change the cluster, and only clean up this host: after mbr node remove, or on a former witness.",
        };
        var command = new Command("leave", "Move this node's resources away, remove it from the cluster, and delete its key and state.")
        {
            force,
        };
        var files = new NodeFileOptions(command);
        return ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            await using var client =
                await ConfigRollbackCommand.TryConnectAsync(
                    context, error => files.IsDaemonStopped(error, context, parse), cancellationToken);
            var state = client is null ? null : await client.GetStateAsync(cancellationToken);
            var local = files.Open(parse, state?.File);
            if (local.Files.ConfigurationFile != ConfigCommands.DefaultFile && !files.HasStateDirectory(parse))
                throw SetupReports.Fail($"the node uses {local.Files.ConfigurationFile}", "name its state directory with --state-dir");
            var usesSystemd = !files.AreGiven(parse) && host.InspectLocalHost().HasFile("/run/systemd/private");
            var cleanup = HostCleanup.Plan(local, mayBeWitness: !files.AreGiven(parse));
            var isConfirmed = options.IsConfirmed;
            if (parse.GetValue(force)) await RequireNoVoterAsync(client, state, cancellationToken);
            else
                isConfirmed |= await RemoveFromClusterAsync(
                    client ?? throw SetupReports.Fail(
                        "no daemon is running here, so the cluster cannot be told",
                        "run mbr node remove or mbr witness remove on a member, then mbr cluster leave --force here"),
                    options, cancellationToken);
            if (options.IsDryRun)
            {
                context.ReportProgress($"would delete {string.Join(", ", cleanup.Paths)}");
                return;
            }

            if (client is not null) await RequireCheckpointsMovedAsync(client, cancellationToken);
            if (!isConfirmed) await Prompt.RequireConfirmationAsync(context, Question, cancellationToken);
            if (usesSystemd) await cleanup.StopUnitsAsync(cancellationToken);
            else if (client is not null) await NodeStopCommand.StopAsync(context, client.Daemon, cancellationToken);
            await cleanup.RemoveGatesAsync(usesSystemd, cancellationToken);
            var deleted = cleanup.Paths;
            var saved = await cleanup.RunAsync(host.Time, cancellationToken);
            context.WriteResult(
                () => new LeftClusterJson(Left: true, deleted, saved),
                $"this host has left the cluster; its configuration is saved as {saved}");
        });
    }

    private static async Task RequireNoVoterAsync(
        ManagedConfigurationClient? client, ManagedConfiguration? state, CancellationToken cancellationToken)
    {
        if (client is null || state is null) return;
        var status = await client.Context.ReadStatusAsync(client.Daemon, cancellationToken);
        if (status is { Quorate: true, View.Members.Count: > 1 }
            && ClusterFile.Read(state.File).FindNode(status.NodeName) is { Votes: not 0 })
            throw SetupReports.Fail($"{status.NodeName} is a voting member, which the others would miss", "omit --force");
    }

    /// <summary>The state directory may hold the only durable copy of the checkpoints.</summary>
    private static async Task RequireCheckpointsMovedAsync(ManagedConfigurationClient client, CancellationToken cancellationToken)
    {
        var status = await client.PollAsync(
            token => client.Context.ReadStatusAsync(client.Daemon, token), AreMoved, client.Context.Timeout, cancellationToken);
        if (!AreMoved(status))
            throw SetupReports.Fail(
                $"{status.NodeName} was removed, but the remaining nodes have not stored the checkpoints yet",
                "see mbr status and repeat the command; to risk their loss, stop this daemon and add --force");

        static bool AreMoved(GetStatusResponse each) =>
            each.Problems.All(problem => problem.Id != $"checkpoints-not-moved:{each.NodeName}");
    }

    /// <summary>Returns true if the operator has confirmed the command meanwhile.</summary>
    private static async Task<bool> RemoveFromClusterAsync(
        ManagedConfigurationClient client, ApplyOptions options, CancellationToken cancellationToken)
    {
        var start = await client.ReadBaseAsync([], cancellationToken);
        var (nodes, status) = (new NodeList(start.Edit()), await client.Context.ReadStatusAsync(client.Daemon, cancellationToken));
        if (nodes.Nodes.FirstOrDefault(node => node.Id == status.Node) is not { } self || nodes.Nodes.Count == 1) return false;
        var change = new ConfigurationChange(NodeRemoval.Apply(nodes, self), start);
        var wait = options.Wait > TimeSpan.Zero ? options.Wait : client.Context.Timeout;   // the others may need this node's vote for it
        await new ApplyWorkflow(client, options with { Wait = wait }, change) { Question = $"Apply this on all nodes? {Question}" }
            .RunAsync(cancellationToken);
        return true;
    }
}
