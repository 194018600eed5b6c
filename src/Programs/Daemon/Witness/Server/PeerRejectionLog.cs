using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Witness.Server;

/// <summary>
/// Rate-limits the log lines that untrusted peers can trigger to ten per second. The number of suppressed lines is logged with the next
/// one. Thread-safe.
/// </summary>
internal sealed class PeerRejectionLog(ILogger logger)
{
    /// <summary>The maximum number of lines per second. Further rejections are only counted.</summary>
    public const int LinesPerSecondMax = 10;

    /// <summary>The maximum length of a logged reason, which can contain certificate names chosen by the peer.</summary>
    private const int ReasonCharactersMax = 400;

    private readonly Lock _gate = new();
    private long _windowStart = Stopwatch.GetTimestamp();
    private int _linesInWindow;
    private long _suppressedLineCount;

    /// <summary>Logs that a peer was rejected, unless the rate limit has been reached.</summary>
    public void LogRejection(string remote, string reason)
    {
        long suppressed;
        lock (_gate)
        {
            if (Stopwatch.GetElapsedTime(_windowStart) >= TimeSpan.FromSeconds(1))
                (_windowStart, _linesInWindow) = (Stopwatch.GetTimestamp(), 0);
            if (_linesInWindow >= LinesPerSecondMax)
            {
                _suppressedLineCount++;
                return;
            }

            _linesInWindow++;
            (suppressed, _suppressedLineCount) = (_suppressedLineCount, 0);
        }

        if (suppressed > 0) WitnessLog.RejectionsSuppressed(logger, suppressed, LinesPerSecondMax);
        WitnessLog.Refused(logger, Printable.Escape(remote), Printable.Escape(reason, ReasonCharactersMax));
    }
}
