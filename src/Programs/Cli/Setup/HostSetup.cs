using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Membership.Cli.Configuration;
using Membership.Configuration;
using Membership.Linux;
using Membership.Settings;
using Membership.Settings.Enrollment;
using Microsoft.Win32.SafeHandles;

namespace Membership.Cli.Setup;

/// <summary>One run of <c>init</c>, <c>join</c> or <c>restore</c>: the locked configuration directory and the service to start.</summary>
/// <remarks>
/// A file beside the configuration exists from <see cref="Begin"/> to <see cref="Finish"/>. That file allows a later run to continue, and
/// holds the TLS key to which an invitation is bound.
/// </remarks>
internal sealed class HostSetup : IDisposable
{
    /// <summary>A restart may wait for resources to stop, and their longest stop timeout is this.</summary>
    private static readonly TimeSpan SystemctlTimeout = TimeSpan.FromHours(1);

    private readonly CommandContext _context;
    private readonly string? _unit;
    private readonly SafeFileHandle _lock;

    /// <param name="unit">The systemd unit, or null if the operator starts the service.</param>
    public HostSetup(CommandContext context, string file, string stateDirectory, string? unit)
    {
        (_context, _unit, StateDirectory) = (context, unit, stateDirectory);
        Files = new ManagedDirectory(Path.GetFullPath(file));
        _lock = DurableFile.OpenDirectory(Files.Location);
        if (FileCalls.Lock((int)_lock.DangerousGetHandle(), FileCalls.LockExclusive | FileCalls.LockNonblocking) != 0)
        {
            _lock.Dispose();
            throw SetupReports.Fail($"another command is setting up {Files.Location}", "wait until that command has ended");
        }
        (IsConfigured, IsResumed) = (File.Exists(Files.ConfigurationFile), File.Exists(Files.UnfinishedSetupFile));
    }

    public ManagedDirectory Files { get; }

    public string StateDirectory { get; }

    /// <summary>Whether the configuration file existed before this run.</summary>
    public bool IsConfigured { get; }

    /// <summary>Whether an earlier run was interrupted.</summary>
    public bool IsResumed { get; }

    /// <summary>Whether a configuration has outlived the node's state and marker, as after a purge of the package.</summary>
    public bool HasOnlyLeftovers => IsConfigured && !Files.IsManaged && !NodeState.Exists(StateDirectory);

    /// <summary>Whether this command starts the service.</summary>
    public bool StartsService => _unit is not null;

    /// <summary>Throws if the host has a configuration or a state that does not come from an interrupted run.</summary>
    public void RequireUnused()
    {
        if (IsConfigured && !IsResumed) throw CreateInUseError(Files.ConfigurationFile);
        try
        {
            if (!IsConfigured && Directory.Exists(StateDirectory) && Directory.EnumerateFiles(StateDirectory).Any())
                throw CreateInUseError(StateDirectory);
        }
        catch (UnauthorizedAccessException error)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", StateDirectory), ("detail", error.Message));
        }
    }

    public CliException CreateInUseError(string path) => new(ErrorCatalogue.HostInUse, ("path", path), ("remedy", DescribeCleanup()));

    public static CliException CreateUnrecognizedError(string name) => SetupReports.Fail(
        $"the daemon would not recognize its host as {name}",
        $"set the name of that host (hostnamectl set-hostname {name}), then repeat the command there");

    /// <summary>Records that the setup is unfinished, and returns the host's TLS identity.</summary>
    /// <param name="identityFile">The identity of a host that is already set up, which is then not marked as unfinished.</param>
    public X509Certificate2 Begin(string? identityFile = null)
    {
        var file = identityFile ?? Files.UnfinishedSetupFile;
        if (identityFile is null && !IsResumed) DurableFile.Write(file, GenerateIdentity(), NewFile.SecretMode);
        var pem = DurableFile.ReadText(file);
        try
        {
            return X509Certificate2.CreateFromPem(pem, pem);
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            throw SetupReports.Fail($"{file} is damaged", "delete it and the configuration, then use a new invitation");
        }
    }

    public void Finish() => DurableFile.Delete(Files.UnfinishedSetupFile);

    /// <summary>Checks that the daemon would run as the given node, and starts it.</summary>
    public async Task StartNodeAsync(string name, bool restart, CancellationToken cancellationToken)
    {
        if (StartsService)
        {
            var check = await ConfigurationCheck.CheckFileAsync(Files.ConfigurationFile, null).WaitAsync(cancellationToken);
            if (check.Errors is [var error, ..])
                throw SetupReports.Fail($"{error.Location} {error.Text.TrimEnd('.')}", "correct this host, then repeat the command");
            if (LocalNodeDetector.Detect(check.Configuration?.Nodes ?? [])?.Name != name)
                throw CreateUnrecognizedError(name);
            // The inviting command gives the advice on quorum.
            foreach (var warning in check.Warnings.Where(static each => !each.Path.StartsWith("quorum", StringComparison.Ordinal)))
                _context.ReportProgress($"warning: {warning.Location} {warning.Text}");
        }
        await StartAsync(restart, $"--node {name}", cancellationToken);
    }

    /// <summary>Enables and starts the unit, or prints the command for the operator.</summary>
    public async Task StartAsync(bool restart, string arguments, CancellationToken cancellationToken)
    {
        if (_unit is null)
        {
            _context.ReportProgress(
                $"now {(restart ? "restart" : "start")}: membershipd {arguments} --config {Files.ConfigurationFile} "
                + $"--state-dir {StateDirectory}");
            return;
        }
        _context.ReportProgress($"wrote {Files.ConfigurationFile}; starting {_unit}");
        await RunSystemctlAsync("enable", _unit, cancellationToken);
        await RunSystemctlAsync(restart ? "restart" : "start", _unit, cancellationToken);
    }

    public void Dispose()
    {
        // A child process shares the descriptor until it calls exec, so closing alone might not release the lock.
        _ = FileCalls.Lock((int)_lock.DangerousGetHandle(), FileCalls.Unlock);
        _lock.Dispose();
    }

    /// <summary>Names only the ways that work on this host: <c>leave</c> refuses an unmanaged node, and needs a configuration.</summary>
    private string DescribeCleanup()
    {
        if (!IsConfigured) return $"stop its service and delete {StateDirectory}";
        var byHand = $"stop its service and delete {Files.ConfigurationFile} and {StateDirectory}";
        if (Files.IsManaged) return $"run mbr cluster leave, or {byHand}";
        return Files.ConfigurationFile == ConfigCommands.DefaultFile && HasOnlyLeftovers
            ? $"run mbr cluster leave --force, or delete {Files.ConfigurationFile}"
            : byHand;
    }

    private static string GenerateIdentity()
    {
        using var identity = PinnedTls.CreateIdentity();
        using var key = identity.GetECDsaPrivateKey()!;   // The identity was created with such a key.
        return $"{identity.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}\n";
    }

    public static async Task RunSystemctlAsync(string verb, string unit, CancellationToken cancellationToken)
    {
        var run = await new CapturedProgram(["systemctl", "--quiet", verb, unit], SystemctlTimeout).RunAsync(cancellationToken);
        if (run.End == ProgramEnd.CannotStart)
            throw SetupReports.Fail($"cannot run systemctl: {run.Errors}", "repeat the command with --no-start");
        if (run.ExitCode != 0)
            throw SetupReports.Fail(
                $"systemctl {verb} {unit} {(run.ExitCode is null ? "has not finished" : $"failed: {run.Errors.Split('\n')[0]}")}",
                $"see journalctl -u {unit}, remove the cause, then repeat the command");
    }
}
