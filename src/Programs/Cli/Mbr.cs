using System.CommandLine;
using System.CommandLine.Help;
using Membership.Cli.Access;
using Membership.Cli.Alerts;
using Membership.Cli.Backup;
using Membership.Cli.Balancing;
using Membership.Cli.Bench;
using Membership.Cli.Checkpoints;
using Membership.Cli.Checks;
using Membership.Cli.Configuration;
using Membership.Cli.Demo;
using Membership.Cli.Fencing;
using Membership.Cli.Groups;
using Membership.Cli.Help;
using Membership.Cli.History;
using Membership.Cli.Import;
using Membership.Cli.Locks;
using Membership.Cli.Problems;
using Membership.Cli.Report;
using Membership.Cli.Resources;
using Membership.Cli.Ring;
using Membership.Cli.Services;
using Membership.Cli.Setup;
using Membership.Cli.States;
using Membership.Cli.Status;
using Membership.Cli.Web;
using Membership.Cli.WhatIf;

namespace Membership.Cli;

/// <summary>
/// The <c>mbr</c> command line: builds the command tree, runs one command, and converts any error into a message and an exit code.
/// </summary>
internal static class Mbr
{
    /// <summary>
    /// The time a command gets to clean up after a termination signal. Most need milliseconds; the margin is for heavily loaded hosts.
    /// </summary>
    private static readonly TimeSpan TerminationTimeout = TimeSpan.FromSeconds(15);

    /// <summary>Runs one command line and returns its exit code. Never throws.</summary>
    public static Task<int> RunAsync(IReadOnlyList<string> arguments, CliHost host, CancellationToken cancellationToken) =>
        RunAndReportErrorsAsync(host, arguments.Contains("--json"), () => ParseAndInvokeAsync(arguments, host, cancellationToken));

    /// <summary>Runs a command. If it fails, prints the error and returns the matching exit code.</summary>
    public static async Task<int> RunAndReportErrorsAsync(CliHost host, bool json, Func<Task<int>> command)
    {
        try
        {
            return await TranslateExceptionsAsync(command);
        }
        catch (CliException error)
        {
            ErrorWriter.Write(host.Error, error, json);
            if (error.InnerException is { } inner && host.GetEnvironmentVariable("MBR_DEBUG") is { Length: > 0 })
                await host.Error.WriteLineAsync(inner.ToString());
            return error.Entry.ExitCode;
        }
    }

    /// <summary>Builds the complete command tree. Without a subcommand, <c>mbr</c> runs <c>status</c>.</summary>
    public static RootCommand BuildCommandTree(CliHost host)
    {
        var root = new RootCommand("Manage a high-availability cluster: membership, quorum, distributed locks, failover and fencing.");
        StatusCommand.AddTo(root, host);
        root.Subcommands.Add(StatusCommand.Create(host));
        root.Subcommands.Add(CreateCommandGroup(
            "cluster", "Create or stop a cluster, and add nodes or a witness with a one-time token.", ClusterInitCommand.Create(host),
            InviteCommand.Create(host), JoinCommand.Create(host), LeaveCommand.Create(host), ManageCommands.CreateManageCommand(host),
            ManageCommands.CreateUnmanageCommand(host), ClusterStopCommand.Create(host), BackupCommand.Create(host),
            RestoreCommand.Create(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "witness", "Add or remove the witness, which lets either node of a pair continue alone.", InviteCommand.CreateForWitness(host),
            FenceChangeCommands.CreateRemoveWitnessCommand(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "problem", "List cluster problems and how to fix them, or hide a known problem.", ProblemCommands.CreateListCommand(host),
            ProblemCommands.CreateHideCommand(host), ProblemCommands.CreateShowCommand(host)));
        root.Subcommands.Add(CreateCommandGroup("alert", "Test the receivers of alerts.", AlertTestCommand.Create(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "node", "List and manage the configured nodes.", NodeListCommand.Create(host), NodeChangeCommands.CreateAddCommand(host),
            NodeChangeCommands.CreateRemoveCommand(host, KeyRotation.LockOutAsync), InviteCommand.CreateForReplacement(host),
            NodeStopCommand.Create(host),
            NodeResourceCommands.CreateStandbyCommand(host), WithAlias(NodeResourceCommands.CreateOnlineCommand(host), "unstandby"),
            NodeResourceCommands.CreateConfirmDownCommand(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "resource", "List and manage resources: services and virtual IPs that the cluster runs.",
            ResourceCommands.CreateListCommand(host), ResourceCommands.CreateShowCommand(host), ResourceCommands.CreateMoveCommand(host),
            WithAlias(ResourceCommands.CreateStartCommand(host), "enable"), WithAlias(ResourceCommands.CreateStopCommand(host), "disable"),
            ResourceCommands.CreateRestartCommand(host), HoldCommands.CreateHoldCommand(host),
            CopyCommands.CreatePromoteCommand(host), CopyCommands.CreateRebuildCommand(host),
            HoldCommands.CreateReleaseCommand(host), ResourceCommands.CreateConfirmStoppedCommand(host),
            WithAlias(ResourceCommands.CreateClearCommand(host), "cleanup"),
            ResourceChangeCommands.CreateAddCommand(host), ResourceChangeCommands.CreateSetCommand(host),
            ResourceChangeCommands.CreateRemoveCommand(host),
            ResourceAgentsCommand.Create(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "balancer", "Show, drain and weight the servers of load balancers.", BalancerCommands.Create(host)));
        root.Subcommands.Add(ExplainPlacementCommand.Create(host));
        root.Subcommands.Add(WhatIfCommand.Create(host));
        root.Subcommands.Add(HistoryCommand.Create(host));
        root.Subcommands.Add(RecordReplayCommands.CreateRecordCommand(host));
        root.Subcommands.Add(RecordReplayCommands.CreateReplayCommand(host));
        root.Subcommands.Add(PageCommand.Create(host));
        root.Subcommands.Add(CreateCommandGroup("fence", "Fence nodes (STONITH), test fence devices and show the fencing history.",
            FenceCommands.CreateListCommand(host), FenceCommands.CreateTestCommand(host), FenceCommands.CreatePowerOffCommand(host),
            FenceCommands.CreatePowerOnCommand(host), FenceRequestCommand.Create(host), FenceCommands.CreateHistoryCommand(host),
            FenceChangeCommands.CreateAddCommand(host), FenceChangeCommands.CreateRemoveCommand(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "lock", "Acquire, inspect and release cluster-wide locks.",
            LockRunCommand.Create(host), LockInspectionCommands.CreateListCommand(host), LockInspectionCommands.CreateShowCommand(host),
            LockInspectionCommands.CreateWaitGraphCommand(host), LockWatchCommand.Create(host), LockReleaseCommand.Create(host),
            LockBenchCommand.Create(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "checkpoint", "Read and write small values that survive a restart of all nodes.", CheckpointCommands.CreateAll(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "state", "Inspect and clear the state that applications replicate.", StateCommands.CreateAll(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "service", "Register programs under the name of a service, and find its live instances.", ServiceRegisterCommand.Create(host),
            ServiceCommands.CreateListCommand(host), ServiceCommands.CreateWatchCommand(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "link", "Show the network links between the nodes.", LinkListCommand.Create(host), LinkMatrixCommand.Create(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "quorum", "Show the quorum state and change votes.", QuorumCommands.CreateStatusCommand(host),
            QuorumCommands.CreateWatchCommand(host),
            QuorumCommands.CreateSetExpectedCommand(host), QuorumCommands.CreateSetVotesCommand(host),
            QuorumCommands.CreateCancelWaitForAllCommand(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "group", "Inspect closed process groups (CPG) and send messages to them.", GroupCommands.CreateListCommand(host),
            GroupCommands.CreateMembersCommand(host), GroupCommands.CreateWatchCommand(host), GroupCommands.CreateSendCommand(host)));
        root.Subcommands.Add(CreateCommandGroup("view", "Show the history of membership views.", ViewListCommand.Create(host)));
        root.Subcommands.Add(WatchCommand.Create(host));
        root.Subcommands.Add(CreateCommandGroup(
            "ring", "Send and read totally ordered messages directly on the ring.", RingCommands.CreateTailCommand(host),
            RingCommands.CreateSendCommand(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "bench", "Measure the throughput and latency of the ring and of process groups.", BenchCommand.CreateRingCommand(host),
            BenchCommand.CreateCpgCommand(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "key", "Rotate or generate the cluster's encryption key.", KeyRotateCommand.Create(host), KeyGenerateCommand.Create(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "config", "Create, import, check, change, compare and reload the configuration.", ConfigCommands.CreateCheckCommand(host),
            ConfigCommands.CreateShowCommand(host), ConfigReloadCommand.Create(host), ConfigDiffCommand.Create(host),
            ConfigApplyCommands.CreateApplyCommand(host), ConfigEditCommand.Create(host),
            ConfigRollbackCommand.Create(host), ConfigVersionsCommand.Create(host),
            ConfigInitCommand.Create(host), ConfigImportCommand.Create(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "check", "Run health checks for a monitoring system such as Nagios or Prometheus.", CheckCommands.CreateProblemsCommand(host),
            CheckCommands.CreateQuorumCommand(host), CheckCommands.CreateLinksCommand(host), CheckCommands.CreateResourcesCommand(host)));
        root.Subcommands.Add(DoctorCommand.Create(host));
        root.Subcommands.Add(ReportCommand.Create(host, ParseAndInvokeAsync));
        root.Subcommands.Add(CreateCommandGroup(
            "auth", "Show your identity, role and permissions on the daemon.", AuthCommands.CreateWhoAmICommand(host),
            AuthCommands.CreateCanICommand(host)));
        root.Subcommands.Add(CreateCommandGroup(
            "ca", "Manage TLS certificates for remote access to daemons.", CaCommands.CreateInitCommand(host),
            CaCommands.CreateIssueCommand(host), CaCommands.CreateListCommand(host)));
        root.Subcommands.Add(DemoCommand.Create(host));
        root.Subcommands.Add(DemoService.Create(host));
        root.Subcommands.Add(ExplainCommand.Create(host));
        root.Subcommands.Add(CompletionCommand.Create(host, BuildCommandTree));
        root.Subcommands.Add(ManCommand.Create(host, BuildCommandTree));
        root.Subcommands.Add(VersionCommand.Create(host));
        return root;
    }

    /// <summary>Creates a command that has no action and only groups subcommands.</summary>
    public static Command CreateCommandGroup(string name, string description, params ReadOnlySpan<Command> subcommands)
    {
        var commandGroup = new Command(name, description);
        foreach (var subcommand in subcommands)
            commandGroup.Subcommands.Add(subcommand);
        return commandGroup;
    }

    // The aliases are the words that Pacemaker administrators know from pcs.
    private static Command WithAlias(Command command, string alias)
    {
        command.Aliases.Add(alias);
        return command;
    }

    private static async Task<int> ParseAndInvokeAsync(
        IReadOnlyList<string> arguments, CliHost host, CancellationToken cancellationToken)
    {
        // Accept "mbr help quorum" as an alias for "mbr quorum --help", as most tools do.
        var effectiveArguments = arguments is ["help", ..] ? [.. arguments.Skip(1), "--help"] : arguments;
        var parse = BuildCommandTree(host).Parse(effectiveArguments, new ParserConfiguration { ResponseFileTokenReplacer = null });
        if (parse.Action is not HelpAction && UsageErrors.Describe(parse) is { } problem)
            throw new CliException(ErrorCatalogue.InvalidCommandLine,
                ("problem", problem), ("help", $"{UsageErrors.GetCommandPath(parse.CommandResult)} --help"));

        if (parse is { Action: HelpAction, CommandResult.Command: { Subcommands.Count: > 0 } listed })
        {
            if (listed is RootCommand root) CommandList.WriteRoot(host.Out, root);
            else CommandList.WriteGroup(host.Out, listed);
            return ExitCode.Ok;
        }

        var invocation = new InvocationConfiguration
        {
            Output = host.Out,
            Error = host.Error,
            EnableDefaultExceptionHandler = false,
            ProcessTerminationTimeout = host.HandlesSignals ? TerminationTimeout : null,
        };
        var exitCode = await parse.InvokeAsync(invocation, cancellationToken);
        if (parse.Action is HelpAction) ResourceTypeHelp.Write(host.Out, parse);
        return exitCode;
    }

    // Runs the command and converts exceptions into entries of the error catalogue.
    private static async Task<int> TranslateExceptionsAsync(Func<Task<int>> command)
    {
        try
        {
            return await command();
        }
        catch (OperationCanceledException cancelled)
        {
            throw new CliException(ErrorCatalogue.Interrupted, cancelled);
        }
        catch (BrokenPipeException)
        {
            return ExitCode.InputOutput;
        }
        catch (IOException ioError)
        {
            throw new CliException(ErrorCatalogue.OutputFailed, ioError, ("detail", ioError.Message));
        }
        catch (Exception unexpected) when (unexpected is not CliException)
        {
            throw new CliException(
                ErrorCatalogue.InternalError, unexpected, ("kind", unexpected.GetType().Name), ("detail", unexpected.Message));
        }
    }
}
