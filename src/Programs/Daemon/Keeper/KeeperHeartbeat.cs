using Membership.KeeperContract;

namespace Membership.Daemon.Keeper;

/// <summary>Detects a keeper that is connected but frozen. An instance lasts for one keeper connection.</summary>
/// <remarks>It counts ticks instead of measuring the silence, so that a stall of the daemon itself is not blamed on the keeper.</remarks>
/// <param name="send">Sends a command to the keeper.</param>
/// <param name="setFrozen">Receives the verdict whenever it may have changed.</param>
internal sealed class KeeperHeartbeat(Func<KeeperCommand, Task> send, Action<bool> setFrozen)
{
    /// <summary>The interval at which <see cref="OnTick"/> must be called.</summary>
    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>The number of intervals within which the keeper must answer. It is then reported at most 2 s after it froze.</summary>
    private const int UnansweredTicksMax = 3;

    private readonly Lock _gate = new();
    private int _silentTicks;
    private Task _sending = Task.CompletedTask;

    /// <summary>Records any message from the keeper. A busy keeper may be late with the answer to a ping.</summary>
    public void OnMessage()
    {
        lock (_gate)
        {
            _silentTicks = 0;
            setFrozen(false);
        }
    }

    public void OnTick()
    {
        lock (_gate)
        {
            // Not awaited: the write blocks if a frozen keeper has let its socket fill up.
            if (_silentTicks == 0 && _sending.IsCompleted) _sending = send(new KeeperCommand.Ping());
            if (_silentTicks < UnansweredTicksMax) _silentTicks++;
            else setFrozen(true);
        }
    }
}
