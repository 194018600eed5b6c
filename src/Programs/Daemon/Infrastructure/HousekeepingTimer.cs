namespace Membership.Daemon.Infrastructure;

/// <summary>A periodic timer that ticks together with all others of its type, so that an idle daemon wakes only twice a second.</summary>
/// <remarks>Each tick is moved to the nearest half second of the clock. Ticks that were missed during a stall are skipped.</remarks>
/// <param name="interval">A multiple of half a second.</param>
/// <param name="time">The clock.</param>
internal sealed class HousekeepingTimer(TimeSpan interval, TimeProvider time)
{
    private static readonly TimeSpan Grid = TimeSpan.FromMilliseconds(500);

    /// <summary>Returns true at the next tick, like <see cref="PeriodicTimer.WaitForNextTickAsync"/>.</summary>
    public async Task<bool> WaitForNextTickAsync(CancellationToken cancellationToken = default)
    {
        var now = time.GetElapsedTime(0);
        await Task.Delay((Grid * Math.Round((now + interval) / Grid)) - now, time, cancellationToken);
        return true;
    }
}
