namespace Membership.Client;

/// <summary>The rule for leaving a daemon: it is silent while another responds, or it lacks quorum while another has it.</summary>
/// <remarks>A client that is paused or cut off itself finds no better daemon, and therefore stays.</remarks>
/// <param name="count">The number of daemons.</param>
/// <param name="probe">Probes the daemon with the given index. The task must complete, and must not fail.</param>
/// <param name="time">The clock.</param>
internal sealed class DaemonChoice(int count, Func<int, Task<DaemonHealth>> probe, TimeProvider time)
{
    /// <summary>How long a daemon may take to respond before others are preferred.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    /// <summary>The members of a new view do not regain quorum at the same instant.</summary>
    public static readonly TimeSpan QuorumGrace = TimeSpan.FromMilliseconds(250);

    /// <summary>Returns the daemon to use, which may be the current one, or null if none responds.</summary>
    public async Task<int?> ChooseAsync(int current)
    {
        var own = probe(current);
        if (await WaitPatientlyAsync(own).ConfigureAwait(false) == DaemonHealth.Quorate) return current;
        var (other, otherHealth) = await FindBestOtherAsync(current).ConfigureAwait(false);
        var health = own.IsCompleted || otherHealth == DaemonHealth.Silent ? await own.ConfigureAwait(false) : DaemonHealth.Silent;
        if (health == DaemonHealth.Responsive && otherHealth == DaemonHealth.Quorate)
        {
            await Task.Delay(QuorumGrace, time).ConfigureAwait(false);
            health = await WaitPatientlyAsync(probe(current)).ConfigureAwait(false);
        }

        return otherHealth > health ? other : health == DaemonHealth.Silent ? null : current;
    }

    /// <summary>Probes all others at once. Among equals, the next in the list wins.</summary>
    private async Task<(int Daemon, DaemonHealth Health)> FindBestOtherAsync(int current)
    {
        var best = (Daemon: current, Health: DaemonHealth.Silent);
        var others = Enumerable.Range(current + 1, count - 1).Select(next => (next % count, WaitPatientlyAsync(probe(next % count))));
        foreach (var (daemon, probing) in others.ToList())
        {
            var health = await probing.ConfigureAwait(false);
            if (health > best.Health) best = (daemon, health);
            if (health == DaemonHealth.Quorate) break;
        }

        return best;
    }

    private async Task<DaemonHealth> WaitPatientlyAsync(Task<DaemonHealth> probing)
    {
        await ((Task)probing).WaitAsync(Patience, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return probing.IsCompleted ? await probing.ConfigureAwait(false) : DaemonHealth.Silent;
    }
}
