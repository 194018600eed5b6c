using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Witness.Server;

/// <summary>Rate-limits the log lines that untrusted peers can trigger to ten per second. The number of suppressed lines is logged with the next one. Thread-safe.</summary>
internal sealed class RefusalLog(ILogger logger)
{
    /// <summary>The maximum number of lines per second. Further rejections are only counted.</summary>
    public const int LinesPerSecondMax = 10;

    /// <summary>The maximum length of a logged reason, which can contain certificate names chosen by the peer.</summary>
    private const int WhyCharactersMax = 400;

    private readonly Lock _gate = new();
    private long _second = Stopwatch.GetTimestamp();
    private int _written;
    private long _lost;

    /// <summary>Logs that a peer was rejected, unless the rate limit has been reached.</summary>
    public void Add(string remote, string why)
    {
        long lost;
        lock (_gate)
        {
            if (Stopwatch.GetElapsedTime(_second) >= TimeSpan.FromSeconds(1)) (_second, _written) = (Stopwatch.GetTimestamp(), 0);
            if (_written >= LinesPerSecondMax)
            {
                _lost++;
                return;
            }

            _written++;
            (lost, _lost) = (_lost, 0);
        }

        if (lost > 0) WitnessLog.LeftOut(logger, lost, LinesPerSecondMax);
        WitnessLog.Refused(logger, Printable.Text(remote), Printable.Text(why, WhyCharactersMax));
    }
}
