using Membership.Cli.Configuration;
using Membership.Client;
using Membership.Daemon.Text;
using Membership.V1;

namespace Membership.Cli.Checks;

/// <summary>The files and the node that <c>mbr doctor</c> examines.</summary>
/// <param name="ConfigurationFile">The path of the configuration file.</param>
/// <param name="Node">The name of this node, or null to detect it from the daemon or the host name.</param>
/// <param name="StateDirectory">The directory in which the daemon persists its state.</param>
internal sealed record DoctorPlaces(string ConfigurationFile, string? Node, string StateDirectory);

/// <summary>Checks for common setup and cluster faults, in dependency order. Changes nothing.</summary>
internal sealed class Doctor(CommandContext context, DoctorPlaces places)
{
    private readonly List<Finding> _findings = [];
    private SilentDaemon? _silent;

    /// <summary>Runs all checks and returns their findings. A failed check becomes a finding, not an exception.</summary>
    public async Task<IReadOnlyList<Finding>> ExamineAsync(bool socketIsNamed, CancellationToken cancellationToken)
    {
        var configuration = await ConfigurationAsync(cancellationToken);
        var here = socketIsNamed || configuration is not { Socket.Length: > 0 } ? context : context with { Socket = configuration.Socket };
        await using var daemon = await DaemonAsync(here, cancellationToken);
        var status = daemon is null ? null : await StatusAsync(here, daemon, cancellationToken);
        var daemonRuns = status is not null || _silent is not null;
        var self = places.Node ?? status?.NodeName ?? configuration?.Self;
        if (configuration?.Nodes.FirstOrDefault(node => node.Name == self) is { } node)
            _findings.AddRange(MachineFindings.Ports(node, daemonRuns));
        else if (self is null && configuration is { Nodes.Count: > 0 })
            _findings.Add(Finding.Bad("node", $"this host ({Environment.MachineName}) matches none of the nodes {string.Join(", ", configuration.Nodes.Select(static each => each.Name))} by name or address", "correct the node names, or start the daemon with --node NAME"));
        else
            _findings.Add(Finding.Skipped("port", $"the links of {self ?? "this node"} are unknown: the node is not configured or the configuration is invalid (use --config FILE, --node NAME)"));
        _findings.Add(MachineFindings.StateDirectory(places.StateDirectory, daemonRuns));
        _findings.Add(MachineFindings.ClockSource());
        _findings.Add(await MachineFindings.StallsAsync(TimeProvider.System, configuration?.LinkDownMs ?? 0, cancellationToken));
        if (daemon is not null && status is not null)
            await ClusterAsync(here, daemon, status, cancellationToken);
        return _findings;
    }

    private async Task<CheckedConfiguration?> ConfigurationAsync(CancellationToken cancellationToken)
    {
        var file = places.ConfigurationFile;
        if (!File.Exists(file))
        {
            _findings.Add(Finding.Bad("configuration", $"{file} does not exist or is not accessible", "copy it from another node, create it with mbr config init, or specify its path with --config FILE"));
            return null;
        }
        try
        {
            var configuration = await CheckedConfiguration.ReadAsync(context.Host, file, places.Node, cancellationToken);
            foreach (var mistake in configuration.Mistakes)
                _findings.Add(Finding.Bad(mistake.File == file ? "configuration" : "key", $"{mistake.Place} {mistake.Text}", "fix the error, then run mbr config check"));
            _findings.AddRange(configuration.Warnings.Select(warning => OfWarning(warning, file)));
            if (configuration.Mistakes.Count > 0)
                return null;
            _findings.Add(Finding.Good("configuration", $"{file}: {Counted.Of(configuration.Nodes.Count, "node")}, digest {configuration.Digest}"));
            if (File.Exists(configuration.KeyFile))
                _findings.Add(Finding.Good("key", $"{configuration.KeyFile} is not accessible to other users and has an active key"));
            return configuration;
        }
        catch (CliException error)
        {
            _findings.Add(Finding.Skipped("configuration", $"{error.Entry.Code} {error.Message}"));
            return null;
        }
    }

    /// <summary>Converts a warning from the configuration check into a finding.</summary>
    /// <remarks>An exclusive resource without fencing is a valid choice, so that warning is only a note here, as in <c>mbr status</c>.</remarks>
    public static Finding OfWarning(ConfigurationRemark warning, string file) => new(
        warning.File == file ? "configuration" : "key",
        warning.Path.Split('.') is [var section, .., "exclusive"] && section.StartsWith("resources", StringComparison.Ordinal)
            ? CheckState.Ok
            : CheckState.Warning,
        $"{warning.Place} {warning.Text}",
        "see docs/operating/configuration.md");

    private async Task<MembershipClient?> DaemonAsync(CommandContext here, CancellationToken cancellationToken)
    {
        try
        {
            return await here.ConnectAsync(cancellationToken);
        }
        catch (CliException error)
        {
            AddUnreachable(here, error);
            return null;
        }
    }

    private void AddUnreachable(CommandContext here, CliException error)
    {
        _silent = error.Entry == ErrorCatalogue.TimedOut ? SilentDaemon.At(here) : null;
        _findings.Add(_silent?.Finding ?? Finding.Bad("daemon", $"{error.Entry.Code} {error.Message}", error.Fix));
    }

    private async Task<GetStatusResponse?> StatusAsync(CommandContext here, MembershipClient daemon, CancellationToken cancellationToken)
    {
        try
        {
            var status = await here.ReadStatusAsync(daemon, cancellationToken);
            _findings.Add(status.RingState is "operational"
                ? Finding.Good("daemon", $"{status.NodeName} runs {status.Version} and responds at {here.Socket}")
                : Finding.Warning("daemon", $"{status.NodeName} responds, but its ring is in state {status.RingState}", "wait a few seconds, then check mbr status and the daemon's log"));
            return status;
        }
        catch (CliException error)
        {
            AddUnreachable(here, error);
            return null;
        }
    }

    private async Task ClusterAsync(CommandContext here, MembershipClient daemon, GetStatusResponse status, CancellationToken cancellationToken)
    {
        _findings.AddRange(ClusterFindings.Of(status));
        await AddAsync("drift", async () => ClusterFindings.Drift(await here.WithinTimeoutAsync(
            "comparing the configuration", token => daemon.CallAsync("Comparing", call => daemon.Admin.ReloadAsync(new ReloadRequest(), call), token), cancellationToken)));
    }

    private async Task AddAsync(string check, Func<Task<Finding>> look)
    {
        try
        {
            _findings.Add(await look());
        }
        catch (CliException error)
        {
            _findings.Add(Finding.Skipped(check, $"{error.Entry.Code} {error.Message}"));
        }
    }
}
