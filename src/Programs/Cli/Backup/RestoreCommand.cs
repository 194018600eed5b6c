using System.CommandLine;
using System.Globalization;
using Membership.Cli.Setup;
using Membership.Configuration;
using Membership.Import;
using Membership.Text;

namespace Membership.Cli.Backup;

/// <summary>Implements <c>mbr cluster restore</c>, which makes this host one node of a cluster that is rebuilt from a backup.</summary>
internal sealed class RestoreCommand
{
    /// <summary>How far this host's clock may be behind that of the node that made the backup.</summary>
    private static readonly TimeSpan ClockSkewMax = TimeSpan.FromMinutes(1);

    private readonly Argument<string> _source = new("FILE") { Description = "The archive that mbr cluster backup has written." };

    private readonly Option<string?> _name = new("--name")
    {
        Description = "The node that this host is (default: detected from its host name and addresses).",
        HelpName = "NAME",
    };

    private readonly Option<bool> _yes = new("--yes") { Description = "Confirm that no node of the old cluster can start again." };

    private readonly Option<bool> _overwrite = new("--overwrite")
    {
        Description = "Replace files that differ from the backup, and keep each with the suffix .old.",
    };

    private readonly Option<bool> _ignoreClock = new("--ignore-clock")
    {
        Description = "Accept a backup whose date is in the future. Fencing tokens may then go backwards.",
    };

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var restore = new RestoreCommand();
        var command = new Command("restore", "Rebuild a lost cluster from a backup. Run it on each node, with an empty state directory.")
        {
            restore._source, restore._name, restore._yes, restore._overwrite, restore._ignoreClock,
        };
        var service = new ServiceOptions(command);
        return command.WithSystemDaemon(host, (context, parse, token) => restore.RunAsync(context, parse, service, token));
    }

    public static CliException Refuse(string problem, string fix) => new(ErrorCatalogue.RestoreRefused, ("problem", problem), ("fix", fix));

    private async Task<int> RunAsync(CommandContext context, ParseResult parse, ServiceOptions service, CancellationToken cancellationToken)
    {
        var source = BackupCommand.GetPath(context, parse, _source);
        var backup = BackupArchive.Read(source);
        var plan = new RestorePlan(source, backup, service.GetNodeFile(parse));
        var (cluster, created) = (plan.Configuration.ClusterName, backup.Manifest.Created);
        var date = created.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture);
        var node = ChooseNode(plan.Configuration, parse.GetValue(_name), context.Host.InspectLocalHost());
        // A new state directory derives its fencing tokens from the time.
        if (created - context.Host.Time.GetUtcNow() > ClockSkewMax && !parse.GetValue(_ignoreClock))
            throw Refuse(
                $"this host's clock is earlier than the backup ({date}), so fencing tokens could go backwards",
                "correct the clock; if the backup's date is wrong, add --ignore-clock");

        using var setup = service.OpenSetup(context, parse, isWitness: false);
        await RequireNoNodeAsync(context, setup, cancellationToken);
        if (plan.ListReplacedFiles() is [_, ..] replaced && !parse.GetValue(_overwrite))
            throw Refuse(
                $"this host has another version of {NameListFormatter.Join(replaced)}, which may be newer than the backup ({date})",
                "to use the backup, add --overwrite");
        if (!parse.GetValue(_yes))
            await Prompt.RequireConfirmationAsync(
                context, $"Restore {cluster} as of {date}? Is every node of the old cluster erased, or off for good?", cancellationToken);

        plan.Write(setup.StateDirectory);
        await setup.StartNodeAsync(node, restart: false, cancellationToken);
        context.WriteResult(
            () => new RestoredNodeJson(
                cluster, node, setup.Files.ConfigurationFile, created, backup.Checkpoints.Count, setup.StartsService, plan.HeldForReview),
            $"restored {node} of the cluster {cluster} as of {date}, with {Plural.Format(backup.Checkpoints.Count, "checkpoint")}");
        if (plan.Configuration.Nodes.Select(static each => each.Name).Where(name => name != node).ToList() is [_, ..] others)
            context.ReportProgress($"the cluster starts once the same backup is restored on {NameListFormatter.Join(others)}");
        if (plan.HeldForReview is [_, ..] held)
            context.ReportProgress(
                $"the backup does not show what an operator had stopped, so {Plural.Format(held.Count, "resource")} will be on hold; "
                + "repeat any mbr resource stop and mbr node standby, then run: mbr resource release "
                + (backup.Commands is null ? "--all" : $"NAME for {NameListFormatter.Join(held)}"));
        return ExitCode.Ok;
    }

    private static string ChooseNode(ClusterConfiguration configuration, string? name, LocalHostFacts host)
    {
        var node = name is null
            ? LocalNodeDetector.Find(configuration.Nodes, host.HostName, [.. host.Addresses.Select(static each => each.Address)])
            : configuration.Nodes.FirstOrDefault(each => each.Name == name);
        var names = string.Join(", ", configuration.Nodes.Select(static each => each.Name));
        return node?.Name ?? throw Refuse(
            $"{name ?? "this host"} is none of the backup's nodes ({names})",
            "give the host the name and the addresses of one of them");
    }

    private static async Task RequireNoNodeAsync(CommandContext context, HostSetup setup, CancellationToken cancellationToken)
    {
        if (NodeState.Exists(setup.StateDirectory))
            throw Refuse(
                $"{setup.StateDirectory} is not empty",
                $"if the whole cluster is lost, stop membershipd and membership-keeper and delete {setup.StateDirectory} on every node");
        // A daemon outlives the deletion of its directory, and would not load the restored files.
        if (await IsDaemonRunningAsync(context, cancellationToken))
            throw Refuse("a daemon is running on this host", "stop membershipd and membership-keeper, then repeat the command");
    }

    private static async Task<bool> IsDaemonRunningAsync(CommandContext context, CancellationToken cancellationToken)
    {
        try
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            return true;
        }
        catch (CliException error) when (error.Entry == ErrorCatalogue.SocketMissing || error.Entry == ErrorCatalogue.ConnectionRefused)
        {
            return false;
        }
    }
}
