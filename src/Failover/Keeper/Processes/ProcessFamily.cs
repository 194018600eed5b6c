using System.Text;
using Membership.Linux;

namespace Membership.Keeper.Processes;

/// <summary>
/// All processes that belong to one run of a resource or command. They are found by cgroup, by a marker in their environment, by session,
/// and by ancestry.
/// </summary>
/// <remarks>
/// Without a cgroup, a process escapes detection if it leaves its session, clears its environment and outlives its parents.
/// </remarks>
/// <param name="marker">An environment variable (NAME=VALUE) that is unique to this run.</param>
/// <param name="leader">The first and oldest process, which leads the session. Null if it is unknown.</param>
/// <param name="group">The cgroup in which the processes were started, or null if cgroups are unavailable.</param>
internal sealed class ProcessFamily(string marker, ProcessKey? leader, ControlGroup? group, TimeProvider time)
{
    private static readonly TimeSpan InitialPollInterval = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan PollIntervalMax = TimeSpan.FromMilliseconds(100);

    /// <summary>Servers for the whole host, which a program starts on demand with its own environment. No resource owns them.</summary>
    private static readonly string[] HostServers = ["aardvark-dns", "dmeventd", "lvmpolld"];

    private readonly byte[] _marker = Encoding.UTF8.GetBytes(marker + '\0');

    /// <summary>The first process, which leads the session. Null if it is unknown.</summary>
    public ProcessKey? SessionLeader => leader;

    /// <summary>If set, only processes whose names begin so belong to the family, with the descendants that have not left them.</summary>
    public IReadOnlyList<string>? Programs { get; init; }

    /// <summary>Returns the family's processes that have not exited.</summary>
    public IReadOnlyList<ProcessKey> ListRunning()
    {
        var since = leader?.Start ?? 0;
        var candidates = ProcessEntry.EnumerateAll()
            .Where(entry => !entry.IsZombie && entry.Key.Start >= since && entry.Key.Id != Environment.ProcessId)
            .ToList();
        var session = FindSessionId(candidates);
        // Read after the process list. A PID reused since then has a different start time.
        var inGroup = group?.ListProcessIds().ToHashSet() ?? [];
        var members = new Dictionary<int, ProcessKey>();
        foreach (var entry in candidates.Where(
            entry => entry.Session == session || inGroup.Contains(entry.Key.Id) || ProcessMarker.HasMarker(entry, _marker)))
        {
            if (entry.Session == session || IsOwnProgram(entry)) members.Add(entry.Key.Id, entry.Key);
        }

        while (candidates.FirstOrDefault(entry => members.ContainsKey(entry.Parent) && !members.ContainsKey(entry.Key.Id))
            is { Key.Id: > 0 } child)
            members.Add(child.Key.Id, child.Key);
        return [.. members.Values];
    }

    /// <summary>Terminates the family's processes and waits until all have exited. Returns false if there were none.</summary>
    /// <param name="sendSigterm">Whether to send SIGTERM first.</param>
    /// <param name="shouldKill">Returns true once the grace period has ended and SIGKILL must be sent.</param>
    /// <param name="onPoll">Called on each polling round.</param>
    public async Task<bool> TerminateAsync(bool sendSigterm, Func<bool> shouldKill, Action onPoll)
    {
        var interval = InitialPollInterval;
        var remaining = ListRunning();
        var hadProcesses = remaining.Count > 0;
        if (sendSigterm)
        {
            Signal(remaining, ProcessCalls.SignalTerminate);
            Signal(remaining, ProcessCalls.SignalContinue);   // A stopped process handles no signal until it is continued.
        }

        while (remaining.Count > 0)
        {
            if (shouldKill()) Signal(remaining, ProcessCalls.SignalKill);
            onPoll();
            await Task.Delay(interval, time);
            interval = interval * 2 < PollIntervalMax ? interval * 2 : PollIntervalMax;
            remaining = ListRunning();
        }

        return hadProcesses;
    }

    /// <summary>Sends a signal to each process, skipping any whose PID has been reused.</summary>
    public static void Signal(IEnumerable<ProcessKey> processes, int signal)
    {
        foreach (var process in processes)
        {
            var descriptor = ProcessCalls.OpenPidfd(process.Id);
            if (descriptor < 0) continue;
            if (ProcessEntry.Read(process.Id)?.Key == process) ProcessCalls.SignalViaPidfd(descriptor, signal);
            _ = Libc.Close(descriptor);
        }
    }

    /// <summary>Sends SIGSTOP, except to a command that systemd is just spawning.</summary>
    public static void Pause(IEnumerable<ProcessKey> processes) =>
        Signal(processes.Where(static each => !IsBeingSpawnedBySystemd(each.Id)), ProcessCalls.SignalStop);

    /// <summary>Since version 256, systemd uses vfork in the unit's cgroup, and answers nothing until the child has called exec.</summary>
    public static bool IsBeingSpawnedBySystemd(int process) =>
        ProcessEntry.ReadName(process) == "systemd" && ProcessEntry.Read(process)?.IsOnlyForked == true;

    private bool IsOwnProgram(ProcessEntry process) =>
        ProcessEntry.ReadName(process.Key.Id) is var name
        && (Programs?.Any(program => name.StartsWith(program, StringComparison.Ordinal)) ?? !HostServers.Contains(name));

    /// <summary>Returns the leader's session ID, or null if the leader is unknown or its PID has been reused.</summary>
    private int? FindSessionId(List<ProcessEntry> candidates) =>
        leader is { } first && !candidates.Any(entry => entry.Key.Id == first.Id && entry.Key != first) ? first.Id : null;
}
