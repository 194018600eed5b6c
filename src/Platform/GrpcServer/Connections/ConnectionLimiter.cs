using System.Globalization;

namespace Membership.Grpc.Server.Connections;

/// <summary>The connection limits of one listener.</summary>
/// <param name="Max">
/// The maximum total number of connections. If too low, clients are rejected. If too high, idle connections can exhaust memory (about 50
/// KiB each).
/// </param>
/// <param name="MaxPerSource">The maximum number of connections from one IP address, or from one user on a Unix socket.</param>
public sealed record ConnectionLimits(int Max = 1024, int MaxPerSource = 128);

/// <summary>Enforces the total and per-source connection limits of one listener. Thread-safe.</summary>
internal sealed class ConnectionLimiter(ConnectionLimits limits)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, int> _connectionsPerSource = new(StringComparer.Ordinal);
    private int _count;

    /// <summary>The current number of connections.</summary>
    public int ConnectionCount
    {
        get
        {
            lock (_gate) return _count;
        }
    }

    /// <summary>Counts a new connection until the result is disposed. Returns null and the reason if a limit has been reached.</summary>
    public IDisposable? TryAcquireSlot(string source, out string reason)
    {
        lock (_gate)
        {
            var sourceCount = _connectionsPerSource.GetValueOrDefault(source);
            reason = _count >= limits.Max ? FormatInvariant($"the listener has reached its limit of {limits.Max} connections")
                : sourceCount >= limits.MaxPerSource
                    ? FormatInvariant($"{source} has reached the per-source limit of {limits.MaxPerSource} connections")
                : "";
            if (reason.Length > 0) return null;
            _connectionsPerSource[source] = sourceCount + 1;
            _count++;
            return new ConnectionSlot(this, source);
        }
    }

    private void ReleaseSlot(string source)
    {
        lock (_gate)
        {
            _count--;
            if (--_connectionsPerSource[source] == 0) _connectionsPerSource.Remove(source);
        }
    }

    private static string FormatInvariant(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    private sealed class ConnectionSlot(ConnectionLimiter gate, string source) : IDisposable
    {
        private int _isDisposed;

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isDisposed, 1) == 0) gate.ReleaseSlot(source);
        }
    }
}
