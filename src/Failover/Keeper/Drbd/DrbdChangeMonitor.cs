namespace Membership.Keeper.Drbd;

/// <summary>Notices a change in the state of any DRBD device, without starting a program.</summary>
/// <param name="path">The kernel's summary of all devices.</param>
internal sealed class DrbdChangeMonitor(TimeProvider time, string path = "/proc/drbd")
{
    private static readonly TimeSpan ReadInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan BusyInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan SteadyInterval = TimeSpan.FromSeconds(10);

    private string? _marked;

    /// <summary>Remembers the current state. Call this before an observation, so that no change after it is missed.</summary>
    public void Mark() => _marked = ReadStates();

    /// <summary>Completes when a state differs from the marked one, or when the next regular observation is due.</summary>
    /// <param name="isSteady">The observation has no progress to report and nothing to retry.</param>
    public async Task WaitAsync(bool isSteady, CancellationToken cancellationToken)
    {
        var interval = isSteady && _marked is not null ? SteadyInterval : BusyInterval;
        await time.PollUntilAsync(() => ReadStates() != _marked, ReadInterval, interval, cancellationToken);
    }

    /// <summary>Returns the line of each device with its states and its protocol, or null if the module is not loaded.</summary>
    private string? ReadStates()
    {
        try
        {
            return string.Join(
                ' ', File.ReadAllText(path).Split(' ', '\n')
                    .Where(static word => word.Split(':') is ["cs" or "ro" or "ds", _] or ["A" or "B" or "C"]));
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }
}
