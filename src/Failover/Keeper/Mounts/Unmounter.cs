using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>
/// Stops a mount resource. It works in rounds: each unmounts what it can, and signals the processes that are in the way. The resource has
/// stopped when its mounts and its commands are gone, and its block device opens with O_EXCL.
/// </summary>
/// <param name="claim">The file system that may be unmounted, or null if the run has not touched one.</param>
/// <param name="disk">The block device that must be unused in the end, whether or not the run has mounted it.</param>
/// <param name="family">The processes that the run's commands have left.</param>
internal sealed class Unmounter(
    MountSettings settings, MountClaim? claim, BlockDevice? disk, MountCommandRunner commands, ProcessFamily family, BlockingCalls calls,
    Action<string> log, TimeProvider time)
{
    /// <summary>The longest time from SIGTERM to SIGKILL. The cluster has already stopped the services that it knows about.</summary>
    private static readonly TimeSpan GracePeriodMax = TimeSpan.FromSeconds(5);

    /// <summary>How long killed processes get to exit after the time limit, before the stop counts as failed.</summary>
    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan CommandTimeoutMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan InitialPollInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan PollIntervalMax = TimeSpan.FromMilliseconds(250);

    private const int NamedProcessesMax = 5;

    private readonly long _startedAt = time.GetTimestamp();
    private readonly HashSet<(ProcessKey Process, bool IsKill)> _signalled = [];
    private HashSet<int> _refusingMembers = [];   // The namespaces in which the last round could not unmount, although it found no user.
    private bool _mustKill;
    private bool _hasActed;   // The current round did something whose effect a later round must verify.
    private TimeSpan _timeout;   // The time limit of each step in the current round.

    private TimeSpan Elapsed => time.GetElapsedTime(_startedAt);

    /// <summary>Stops the resource. Times count from the creation of this object, so a later call makes one more attempt.</summary>
    /// <param name="limit">The time after which the stop has failed.</param>
    /// <param name="isForced">Returns true if processes must be killed without a grace period.</param>
    /// <exception cref="ResourceException">The file system may still be in use.</exception>
    public async Task StopAsync(TimeSpan limit, Func<bool> isForced)
    {
        var grace = limit / 2 < GracePeriodMax ? limit / 2 : GracePeriodMax;
        for (var interval = InitialPollInterval; ; interval = interval * 2 < PollIntervalMax ? interval * 2 : PollIntervalMax)
        {
            (_mustKill, _hasActed) = (isForced() || Elapsed >= grace, false);
            // A disk may take long to write its cache, whereas an unreachable server must leave time for the forced unmount.
            _timeout = settings.Kind == MountKind.Share && !_mustKill ? grace : limit;
            if (_timeout < CommandTimeoutMin) _timeout = CommandTimeoutMin;
            if (await RunRoundAsync() is not { } obstacle) return;
            if (_mustKill && Elapsed >= limit + (_hasActed ? ExitTimeout : TimeSpan.Zero))
                throw new ResourceException($"the stop failed: {obstacle}");
            await Task.Delay(interval, time);
        }
    }

    /// <summary>Returns null if the resource has stopped, and otherwise what prevents that.</summary>
    private async Task<string?> RunRoundAsync()
    {
        // Listed before the mount table is read, because a leftover mount command may complete at any moment.
        var leftovers = family.ListRunning();
        if (await new MountTreeRemover(commands, null, IsClaimed).RemoveAsync(MustAbortRequests, _timeout) is { } busy)
            return busy + (await EndUsersAsync()).Suffix;
        // Only now, because the server process of a FUSE file system is among them.
        if (leftovers.Count > 0)
        {
            Signal(leftovers, "left over from its commands");
            return $"its commands have not exited: {Describe(leftovers)}";
        }

        if (disk is null || await calls.RunAsync(disk.Path, disk.DescribeUse, _timeout, CancellationToken.None) is not { } use) return null;
        if (claim is null) throw new StopException(StopObstacle.Foreign, $"{use}. The cluster did not mount it, so release it by hand");
        var (namespaces, suffix) = await EndUsersAsync();
        var refusals = await UnmountInOtherNamespacesAsync(namespaces);
        return use + suffix + refusals;
    }

    /// <summary>Selects the resource's mount and, for a block device, every other mount of its file system.</summary>
    private bool IsClaimed(MountEntry mount) =>
        claim is not null
        && (disk is null ? mount.MountPoint == settings.At && claim.Covers(mount) : disk.Backs(mount) && !disk.IsReplaced());

    private bool MustAbortRequests(MountEntry mount) => _mustKill && settings.Kind == MountKind.Share && IsClaimed(mount);

    /// <summary>Signals the users of the file system. Returns the other mount namespaces, and a suffix that names the users.</summary>
    private async Task<(IReadOnlyList<MountNamespace> Namespaces, string Suffix)> EndUsersAsync()
    {
        var (namespaces, users) = await calls.RunAsync($"the list of users of {settings.At}", FindUsers, _timeout, CancellationToken.None);
        Signal([.. users[false]], $"using {settings.At}");
        return (
            namespaces,
            (users[false].Any() ? $"; still used by {Describe(users[false])}" : "")
            + (users[true].Any() ? $"; used by {Describe(users[true])}, which the keeper never kills" : "")
            + string.Concat(KernelHolders.List(settings.At, disk).Select(static holder => $"; {holder}")));
    }

    /// <summary>Returns the other mount namespaces, and the users by whether they are protected.</summary>
    private (IReadOnlyList<MountNamespace>, ILookup<bool, ProcessKey>) FindUsers()
    {
        var own = MountTable.Read().ListWithSubmounts(IsClaimed);
        var namespaces = MountNamespace.ListOthers();
        // An unmount propagates to the copies of the mount in other namespaces, and fails while one of them is busy.
        bool IsCopy(MountEntry mount) =>
            (mount.IsSlave || mount.PeerGroup is not null)
            && own.Any(each => (each.FileSystem, each.Root, each.MountPoint) == (mount.FileSystem, mount.Root, mount.MountPoint));
        var others = namespaces.SelectMany(each => each.Table.ListWithSubmounts(disk is null ? IsCopy : IsClaimed));
        var users = new MountUsers([.. own, .. others], disk?.IsReplaced() == false ? disk.Number : null).List();
        return (namespaces, users.ToLookup(MountUsers.IsProtected));
    }

    /// <summary>
    /// Unmounts the block device wherever else it is mounted. A namespace in which that is impossible is dissolved by ending its processes.
    /// Returns a suffix that names those namespaces.
    /// </summary>
    private async Task<string> UnmountInOtherNamespacesAsync(IReadOnlyList<MountNamespace> namespaces)
    {
        var (hadUsers, refusedBefore, suffix) = (_hasActed, _refusingMembers, "");
        _refusingMembers = [];
        foreach (var each in namespaces.Where(each => each.Table.Entries.Any(IsClaimed)))
        {
            _hasActed |= !refusedBefore.Contains(each.Member);
            if (await UnmountInAsync(each) is not { } refusal) continue;
            suffix += $"; in the mount namespace of process {each.Member}: {refusal}";
            if (hadUsers) continue;
            _refusingMembers.Add(each.Member);
            if (refusedBefore.Contains(each.Member) && !await HasProtectedProcessAsync(each))
                Signal(each.Processes, $"keeping {settings.Device} mounted in another mount namespace");
        }

        return suffix;
    }

    private async Task<string?> UnmountInAsync(MountNamespace other)
    {
        if (other.IsChrooted) return "its processes are in a chroot";
        try
        {
            var refusal = await new MountTreeRemover(commands, other.Member, IsClaimed).RemoveAsync(static _ => false, _timeout);
            if (refusal is null) log($"unmounted {settings.Device} in the mount namespace of process {other.Member}");
            return refusal;
        }
        catch (IOException)
        {
            return null;   // The process has exited. The next round shows whether the namespace has gone with it.
        }
    }

    private Task<bool> HasProtectedProcessAsync(MountNamespace other) => calls.RunAsync(
        $"the list of users of {settings.At}", () => other.Processes.Any(MountUsers.IsProtected), _timeout, CancellationToken.None);

    /// <summary>Sends each process SIGTERM once, and SIGKILL after the grace period.</summary>
    private void Signal(IReadOnlyList<ProcessKey> processes, string reason)
    {
        _hasActed |= processes.Count > 0;
        var fresh = processes.Where(process => _signalled.Add((process, _mustKill))).ToList();
        if (fresh.Count == 0) return;
        log($"sending {(_mustKill ? "SIGKILL" : "SIGTERM")} to {Describe(fresh)}, {reason}");
        ProcessFamily.Signal(fresh, _mustKill ? ProcessCalls.SignalKill : ProcessCalls.SignalTerminate);
        ProcessFamily.Signal(fresh, ProcessCalls.SignalContinue);   // A stopped process handles no signal until it is continued.
    }

    private static string Describe(IEnumerable<ProcessKey> processes)
    {
        var all = processes.ToList();
        return string.Join(", ", all.Take(NamedProcessesMax).Select(MountUsers.Describe))
            + (all.Count > NamedProcessesMax ? $" and {all.Count - NamedProcessesMax} more" : "");
    }
}
