using System.Globalization;
using System.Runtime.InteropServices;
using Membership.Daemon.State;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Tls;
using Membership.Grpc.Tls;
using Membership.KeeperContract;
using Membership.Linux;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Witness.Server;

/// <summary>The entry points of <c>membershipd --witness</c>.</summary>
internal static class WitnessProcess
{
    /// <summary>The interval for rechecking the certificates of open connections.</summary>
    private static readonly TimeSpan CertificateRefreshInterval = TimeSpan.FromMinutes(1);

    /// <summary>The time that sessions get to end on shutdown before they are disconnected.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Validates the configuration and the files that it refers to. Returns exit code 0 if they are valid.</summary>
    /// <exception cref="DaemonStartException">The configuration is invalid (exit code 78). The message lists all errors.</exception>
    public static int ValidateConfiguration(CommandLine line, TextWriter output)
    {
        var configuration = WitnessServerConfiguration.ReadFile(line.ConfigFile);
        var until = LoadCredentials(configuration).Current.ExpiresAt;
        output.WriteLine($"{line.ConfigFile}: valid: witness at {configuration.Listen} for {DescribeClusters(configuration)}");
        if (until <= DateTime.UtcNow)
            output.WriteLine(
                $"{configuration.Tls.Certificate}: this certificate or one of its CA certificates expired on {until:yyyy-MM-dd}, "
                + $"so nodes will reject this witness. Create a new one with mbr ca issue. (warning)");
        return ExitCode.Ok;
    }

    /// <summary>Runs the witness until a signal or a failure stops it, and returns the exit code.</summary>
    /// <exception cref="DaemonStartException">The witness cannot start.</exception>
    public static async Task<int> RunAsync(CommandLine line)
    {
        var configuration = WitnessServerConfiguration.ReadFile(line.ConfigFile);
        using var loggers = LogSetup.CreateLoggerFactory(line.LogFormat ?? LogSetup.DefaultFormat, line.LogLevel);
        var logger = loggers.CreateLogger("witness");
        var configured = LoadCredentials(configuration);
        using var store = WitnessGrantStore.Open(line.StateDirectory);
        var enrolled = EnrolledAuthorities.Open(configuration, line.StateDirectory);
        var credentials = enrolled?.Credentials ?? configured;
        credentials.Changed +=
            identity => WitnessLog.CertificatesReloaded(logger, identity.ExpiresAt.ToString("u", CultureInfo.InvariantCulture));
        credentials.Refused += unusable => WitnessLog.CertificatesNotReloaded(logger, unusable.Message);
        var loop = new WitnessLoop(store, new MonotonicClock(), logger);
        var refusals = new PeerRejectionLog(logger);
        var listener = new TlsListener(configuration.Listen, credentials) { Refused = refusals.LogRejection };

        var stop = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var failures = BackgroundTaskSupervisor.SubscribeToFailures(logger, stop, isShutdown: static _ => false);
        using var term = Signals.Register(PosixSignal.SIGTERM, () => stop.TrySetResult("SIGTERM"));
        using var interrupt = Signals.Register(PosixSignal.SIGINT, () => stop.TrySetResult("SIGINT"));
        using var hangup = Signals.Register(PosixSignal.SIGHUP, listener.Refresh);
        using var ends = new CancellationTokenSource();
        var running = loop.RunAsync(ends.Token);
        var refreshing = RefreshCertificatesAsync(listener, ends.Token);
        var api = new WitnessApi(configuration, loop, refusals) { Enrollment = enrolled is null ? null : (enrolled, listener) };
        await using var server = await StartServerAsync(configuration, listener, api, loggers);
        WitnessLog.Ready(
            logger, DaemonVersion.Text, string.Join(", ", server.Addresses), DescribeClusters(configuration),
            Path.GetFullPath(line.StateDirectory));
        SystemdNotifier.FromEnvironment((_, why) => WitnessLog.NotifyFailed(logger, why))
            .NotifyReady($"witness for {DescribeClusters(configuration)}");

        await Task.WhenAny(stop.Task, running, refreshing);
        var code = await StopAsync(server, stop, running, logger);
        await ends.CancelAsync();
        await Task.WhenAll(code == ExitCode.Ok ? running : Task.CompletedTask, refreshing); // a failure of the loop has already been logged
        return code;
    }

    private static async Task<int> StopAsync(GrpcServer server, TaskCompletionSource<string> stop, Task running, ILogger logger)
    {
        var failure = running.Exception?.InnerException;
        var code = failure is StateDirectoryException state ? state.ExitCode : failure is not null ? ExitCode.Internal : ExitCode.Ok;
        if (failure is not null) WitnessLog.Failed(logger, code, failure is StateDirectoryException ? failure.Message : failure.ToString());
        else if (stop.Task.IsCompleted) WitnessLog.Stopping(logger, await stop.Task);
        using var limit = new CancellationTokenSource(StopTimeout);
        await server.StopAsync(limit.Token);
        return code;
    }

    private static async Task<GrpcServer> StartServerAsync(
        WitnessServerConfiguration configuration, TlsListener listener, WitnessApi api, ILoggerFactory loggers)
    {
        var settings = new GrpcServerSettings
        {
            Tls = listener,
            LoggerFactory = loggers,
            Options = new GrpcServerOptions { MaxReceiveBytes = WitnessCodec.MessageBytesMax },
        };
        try
        {
            return await GrpcServer.StartAsync(settings, map => map.MapGrpcService(api), CancellationToken.None);
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or System.Net.Sockets.SocketException)
        {
            throw new DaemonStartException(
                ExitCode.InputOutput,
                $"{configuration.Listen}: the witness cannot listen on this address: {unusable.Message} Correct the listen setting, "
                + $"or check what is using the port: ss -ltnp");
        }
    }

    private static async Task RefreshCertificatesAsync(TlsListener listener, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(CertificateRefreshInterval);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken)) listener.Refresh();
        }
        catch (OperationCanceledException)
        {
            // The witness is shutting down.
        }
    }

    private static TlsCredentials LoadCredentials(WitnessServerConfiguration configuration)
    {
        try
        {
            return TlsCredentials.Load(CopiedCredentials.ChooseReadable(configuration.Tls));
        }
        catch (TlsFileException unusable)
        {
            throw new DaemonStartException(ExitCode.Configuration, unusable.Message);
        }
    }

    private static string DescribeClusters(WitnessServerConfiguration configuration) =>
        configuration.Clusters is null
            ? "any cluster"
            : $"clusters {string.Join(", ", configuration.Clusters.Select(cluster => cluster.Name))}";
}
