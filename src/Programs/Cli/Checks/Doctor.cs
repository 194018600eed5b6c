using Membership.Cli.Configuration;
using Membership.Client;
using Membership.Configuration;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Checks;

/// <summary>The files and the node that <c>mbr doctor</c> examines.</summary>
/// <param name="ConfigurationFile">The path of the configuration file.</param>
/// <param name="Node">The name of this node, or null to detect it from the daemon or the host name.</param>
/// <param name="StateDirectory">The directory in which the daemon persists its state.</param>
internal sealed record DoctorOptions(string ConfigurationFile, string? Node, string StateDirectory);

/// <summary>Checks for common setup and cluster faults, in dependency order. Changes nothing.</summary>
internal sealed class Doctor(CommandContext context, DoctorOptions options)
{
    private readonly List<DoctorFinding> _findings = [];
    private UnresponsiveDaemon? _unresponsiveDaemon;

    /// <summary>Runs all checks and returns their findings. A failed check becomes a finding, not an exception.</summary>
    public async Task<IReadOnlyList<DoctorFinding>> RunChecksAsync(bool isSocketSpecified, CancellationToken cancellationToken)
    {
        var configuration = await CheckConfigurationAsync(cancellationToken);
        var daemonContext = isSocketSpecified || configuration is null
            ? context
            : context with { Socket = configuration.Api.Socket ?? ApiConfiguration.DefaultSocket };
        await using var daemon = await TryConnectAsync(daemonContext, cancellationToken);
        var status = daemon is null ? null : await TryReadStatusAsync(daemonContext, daemon, cancellationToken);
        var isDaemonRunning = status is not null || _unresponsiveDaemon is not null;
        var lookups = await HostNameChecks.ResolveAsync(
            configuration?.Nodes.SelectMany(static each => each.Links) ?? [], cancellationToken);
        _findings.AddRange(lookups.Select(static each => HostNameChecks.Evaluate(each.Key, each.Value)));
        var nodeName = options.Node ?? status?.NodeName ?? LocalNodeDetector.Detect(configuration?.Nodes ?? [])?.Name;
        if (configuration?.Nodes.FirstOrDefault(node => node.Name == nodeName) is { } node)
            _findings.AddRange(HostChecks.CheckPorts(node, lookups, isDaemonRunning));
        else if (nodeName is null && configuration is { Nodes.Count: > 0 })
            _findings.Add(
                DoctorFinding.Critical(
                    "node",
                    $"this host ({Environment.MachineName}) matches none of the nodes "
                    + $"{string.Join(", ", configuration.Nodes.Select(static each => each.Name))} by name or address",
                    "correct the node names, or start the daemon with --node NAME"));
        else
            _findings.Add(
                DoctorFinding.Skipped(
                    "port",
                    $"the links of {nodeName ?? "this node"} are unknown: the node is not configured or the configuration is invalid (use "
                    + $"--config FILE, --node NAME)"));
        _findings.Add(HostChecks.CheckStateDirectory(options.StateDirectory, isDaemonRunning));
        if (options.ConfigurationFile == ConfigCommands.DefaultFile && await BootCheck.RunAsync(cancellationToken) is { } boot)
            _findings.Add(boot);
        _findings.Add(HostChecks.CheckClockSource());
        _findings.Add(await HostChecks.MeasureSchedulingStallsAsync(
            TimeProvider.System, configuration?.Timing.LinkDownTimeout.TotalMilliseconds ?? 0, cancellationToken));
        if (daemon is not null && status is not null)
            await CheckClusterAsync(daemonContext, daemon, status, cancellationToken);
        return _findings;
    }

    private async Task<ClusterConfiguration?> CheckConfigurationAsync(CancellationToken cancellationToken)
    {
        var file = options.ConfigurationFile;
        if (!File.Exists(file))
        {
            _findings.Add(
                DoctorFinding.Critical(
                    "configuration", $"{file} does not exist or is not accessible",
                    "copy it from another node, create it with mbr config init, or specify its path with --config FILE"));
            return null;
        }
        var result = await ConfigurationCheck.CheckFileAsync(file, options.Node).WaitAsync(cancellationToken);
        if (result.IsUnreadable)
        {
            _findings.Add(DoctorFinding.Skipped("configuration", $"{result.Errors[0]}"));
            return null;
        }

        _findings.AddRange(result.Errors.Select(error => DoctorFinding.Critical(
            error.File == file ? "configuration" : "key", $"{error.Location} {error.Text}", "fix the error, then run mbr config check")));
        _findings.AddRange(result.Warnings.Select(warning => FromConfigurationWarning(warning, file)));
        if (result.Configuration is not { } configuration) return null;
        _findings.Add(DoctorFinding.Ok(
            "configuration", $"{file}: {Plural.Format(configuration.Nodes.Count, "node")}, digest {configuration.Digest:x16}"));
        if (File.Exists(configuration.KeyFile))
            _findings.Add(DoctorFinding.Ok("key", $"{configuration.KeyFile} is not accessible to other users and has an active key"));
        return configuration;
    }

    /// <summary>Converts a warning from the configuration check into a finding.</summary>
    /// <remarks>
    /// An exclusive resource without fencing is a valid choice, so that warning is only a note here, as in <c>mbr status</c>.
    /// </remarks>
    public static DoctorFinding FromConfigurationWarning(ConfigurationWarning warning, string file) => new(
        warning.File == file ? "configuration" : "key",
        warning.Path.Split('.') is [var section, .., "exclusive"] && section.StartsWith("resources", StringComparison.Ordinal)
            ? CheckState.Ok
            : CheckState.Warning,
        $"{warning.Location} {warning.Text}",
        "see docs/reference/configuration.md");

    private async Task<MembershipClient?> TryConnectAsync(CommandContext daemonContext, CancellationToken cancellationToken)
    {
        try
        {
            return await daemonContext.ConnectAsync(cancellationToken);
        }
        catch (CliException error)
        {
            AddUnreachableDaemonFinding(daemonContext, error);
            return null;
        }
    }

    private void AddUnreachableDaemonFinding(CommandContext daemonContext, CliException error)
    {
        _unresponsiveDaemon = error.Entry == ErrorCatalogue.TimedOut ? UnresponsiveDaemon.Find(daemonContext) : null;
        _findings.Add(_unresponsiveDaemon?.Finding ?? DoctorFinding.Critical("daemon", $"{error.Entry.Code} {error.Message}", error.Fix));
    }

    private async Task<GetStatusResponse?> TryReadStatusAsync(
        CommandContext daemonContext, MembershipClient daemon, CancellationToken cancellationToken)
    {
        try
        {
            var status = await daemonContext.ReadStatusAsync(daemon, cancellationToken);
            _findings.Add(status.RingState is "operational"
                ? DoctorFinding.Ok("daemon", $"{status.NodeName} runs {status.Version} and responds at {daemonContext.Socket}")
                : DoctorFinding.Warning(
                    "daemon", $"{status.NodeName} responds, but its ring is in state {status.RingState}",
                    "wait a few seconds, then check mbr status and the daemon's log"));
            return status;
        }
        catch (CliException error)
        {
            AddUnreachableDaemonFinding(daemonContext, error);
            return null;
        }
    }

    private async Task CheckClusterAsync(
        CommandContext daemonContext, MembershipClient daemon, GetStatusResponse status, CancellationToken cancellationToken)
    {
        _findings.AddRange(ClusterFindings.FromStatus(status));
        await AddFindingAsync("drift", async () => ClusterFindings.CheckConfigurationDrift(await daemonContext.WithinTimeoutAsync(
            "comparing the configuration",
            token => daemon.CallAsync("Comparing", call => daemon.RawAdminService.ReloadAsync(new ReloadRequest(), call), token),
            cancellationToken)));
    }

    private async Task AddFindingAsync(string check, Func<Task<DoctorFinding>> runCheck)
    {
        try
        {
            _findings.Add(await runCheck());
        }
        catch (CliException error)
        {
            _findings.Add(DoctorFinding.Skipped(check, $"{error.Entry.Code} {error.Message}"));
        }
    }
}
