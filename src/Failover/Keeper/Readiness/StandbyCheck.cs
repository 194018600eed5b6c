using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using Membership.Keeper.HealthChecks;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Readiness;

/// <summary>Runs the HTTP or TCP check of one address, whether or not this node has the address. Thread-safe.</summary>
/// <param name="onChanged">Called when <see cref="IsFailing"/> has changed. Must not block.</param>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token sources have no timer, so they hold nothing to free.")]
internal sealed class StandbyCheck(IPAddress address, HealthSettings settings, Action onChanged, Action<string> log, TimeProvider time)
{
    private readonly Lock _gate = new();
    private CancellationTokenSource _series = new();
    private volatile bool _isFailing;
    private volatile bool _targetsAddress;   // The check then reaches the owner's service, and says nothing about this node.
    private bool _isStopped;

    public bool IsFailing => _isFailing;

    private TimeSpan Interval => TimeSpan.FromMilliseconds(settings.EveryMs);

    /// <summary>Starts checking at once. A failure of that first check counts without waiting for <c>fall</c>.</summary>
    public void CheckNow()
    {
        lock (_gate) BeginSeries(TimeSpan.Zero);
    }

    /// <summary>Takes over the verdict of the address's own check, until later checks pass.</summary>
    public void OnRunFailed()
    {
        lock (_gate)
        {
            if (_targetsAddress) return;
            SetFailing(true);
            BeginSeries(Interval);
        }
    }

    public void Stop()
    {
        lock (_gate)
        {
            _isStopped = true;
            EndSeries();
        }
    }

    private void BeginSeries(TimeSpan delay)
    {
        if (_isStopped) return;
        EndSeries();
        _series = new CancellationTokenSource();
        var (verdict, ended) = (new HealthVerdict(!_isFailing, Failures: settings.Fall - 1), _series.Token);
        Task.Run(() => RunAsync(verdict, delay, ended), CancellationToken.None).LogOnFailure("checking the service of an address");
    }

    private void EndSeries() => _series.CancelAsync().LogOnFailure("cancelling the check of an address");

    private async Task RunAsync(HealthVerdict verdict, TimeSpan delay, CancellationToken ended)
    {
        var check = ResourceFactory.CreateNetworkCheck(settings, time);
        var monitor = new HealthMonitor(check, settings, time, log);
        try
        {
            while (true)
            {
                if (delay > TimeSpan.Zero) await Task.Delay(delay, time, ended);
                var began = time.GetTimestamp();
                _targetsAddress = await ResolvesToAddressAsync(ended) ?? _targetsAddress;
                verdict = verdict.After(_targetsAddress ? null : await monitor.CheckOnceAsync(ended), settings);
                lock (_gate)
                {
                    ended.ThrowIfCancellationRequested();
                    if (verdict.IsPassing == _isFailing)
                        log(verdict.IsPassing ? "this node is ready again" : $"this node is not ready: {Describe(check, verdict)}");
                    SetFailing(!verdict.IsPassing);
                }

                delay = Interval - time.GetElapsedTime(began);
            }
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            // Another series has begun, or the address is no longer watched.
        }
    }

    private static string Describe(IHealthCheck check, HealthVerdict verdict) =>
        $"health check {check.Target} failed: {verdict.LastFailure?.Result}";

    /// <summary>Returns null if the check's host cannot be resolved, which the check itself reports.</summary>
    private async Task<bool?> ResolvesToAddressAsync(CancellationToken ended)
    {
        var host = settings.GetUrl().IdnHost;
        if (IPAddress.TryParse(host, out var literal)) return IsAddress(literal);
        try
        {
            var timeout = TimeSpan.FromMilliseconds(settings.TimeoutMs);
            return Array.Exists(await Dns.GetHostAddressesAsync(host, ended).WaitAsync(timeout, time, ended), IsAddress);
        }
        catch (Exception e) when (e is SocketException or TimeoutException or ArgumentException)
        {
            return null;
        }

        // The scope of a link-local address does not count.
        bool IsAddress(IPAddress other) => other.GetAddressBytes().AsSpan().SequenceEqual(address.GetAddressBytes());
    }

    private void SetFailing(bool isFailing)
    {
        if (_isFailing == isFailing) return;
        _isFailing = isFailing;
        onChanged();
    }
}
