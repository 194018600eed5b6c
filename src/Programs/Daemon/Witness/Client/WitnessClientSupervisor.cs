using System.Threading.Channels;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.V1;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Witness.Client;

/// <summary>
/// Runs a client for the witness in the active configuration. Starts the client when a witness is added, and stops it when the witness is
/// removed or its address changes.
/// </summary>
internal sealed class WitnessClientSupervisor(
    NodeConfiguration self, IncarnationId incarnation, WitnessReportSource feed, RingHost ring, ILogger logger) : IDaemonModule
{
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(
        // Signals are coalesced; the reader takes the latest settings.
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite, SingleReader = true });

    private DesiredWitness? _desired;
    private WitnessClient? _client;

    /// <summary>Returns the keys in use, which may differ from the key file. Set it before the module starts.</summary>
    public Func<IReadOnlyList<ClusterKey>>? GetLoadedKeys { get; set; }

    /// <summary>Applies a new active configuration. Callable from any thread.</summary>
    public void ApplyConfiguration(ClusterConfiguration configuration)
    {
        Volatile.Write(
            ref _desired,
            new DesiredWitness(
                WitnessSetup.CreateSettings(configuration, self, incarnation, () => GetLoadedKeys?.Invoke() ?? []),
                configuration.Quorum.Witness is { HasClientCertificate: true }));
        _changes.Writer.TryWrite(true);
    }

    /// <summary>Returns the witness's status as this node sees it, or null if no witness is configured. Callable from any thread.</summary>
    public WitnessState? GetState()
    {
        if (Volatile.Read(ref _desired) is not { Settings.Witness: { } witness } desired) return null;
        if (desired.HasCertificates && Volatile.Read(ref _client) is { } client) return client.GetState();
        return new WitnessState
        {
            Address = witness.Address,
            Algorithm = WitnessCodec.FormatAlgorithm(witness.Algorithm),
            Votes = witness.Votes,
            Reason = desired.HasCertificates
                ? "no session yet"
                : "the node's configuration file has no witness certificates, so it does not connect; "
                  + "set ca_file, certificate_file and key_file under quorum.witness",
        };
    }

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Runs witness clients until cancelled or until the ring thread stops.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                if (Volatile.Read(ref _desired) is not { HasCertificates: true, Settings: { } settings })
                    await _changes.Reader.ReadAsync(cancellationToken);
                else if (!await RunAsync(settings, cancellationToken)) return;
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The daemon is shutting down.
        }
    }

    /// <summary>
    /// Runs one client for as long as its witness is the configured one. Returns false if the client stopped by itself or was cancelled.
    /// </summary>
    private async Task<bool> RunAsync(WitnessSettings settings, CancellationToken cancellationToken)
    {
        using var stopClient = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var client = new WitnessClient(settings, self, feed, ring, logger);
        Volatile.Write(ref _client, client);
        var running = client.RunAsync(stopClient.Token);
        while (await WaitForChangeAsync(running, stopClient.Token))
        {
            if (Volatile.Read(ref _desired) is { HasCertificates: true, Settings: { } next }
                && next.Witness.Address == settings.Witness.Address)
            {
                client.UpdateSettings(next);
                continue;
            }

            await stopClient.CancelAsync();
            await running;
            Volatile.Write(ref _client, null);
            return !cancellationToken.IsCancellationRequested;
        }

        await running;
        return false;
    }

    private async Task<bool> WaitForChangeAsync(Task running, CancellationToken cancellationToken)
    {
        var change = _changes.Reader.WaitToReadAsync(cancellationToken).AsTask();
        await Task.WhenAny(running, change);
        return !running.IsCompleted && !cancellationToken.IsCancellationRequested && _changes.Reader.TryRead(out _);
    }

    private sealed record DesiredWitness(WitnessSettings? Settings, bool HasCertificates);
}
