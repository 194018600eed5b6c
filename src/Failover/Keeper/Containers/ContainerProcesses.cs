using System.Text;
using System.Text.RegularExpressions;
using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Containers;

/// <summary>The processes of a container, as the kernel reports them. Thread-safe, and independent of the container runtime.</summary>
/// <param name="find">Searches the host for the container's processes.</param>
internal sealed partial class ContainerProcesses(Func<IEnumerable<ProcessKey>> find, TimeProvider time)
{
    private readonly Lock _gate = new();
    private volatile ProcessKey[] _known = [];

    /// <summary>Whether any process is left. While the oldest one runs, this does not search the host.</summary>
    public bool Exist => IsOldestAlive || List().Count > 0;

    private bool IsOldestAlive => _known is [var oldest, ..] && IsAlive(oldest);

    /// <summary>
    /// Returns the processes of a podman or docker container. Both engines put the container's ID into the name of its cgroup, with either
    /// cgroup version and driver. Podman's monitor process, conmon, may have the ID there too.
    /// </summary>
    /// <param name="getId">Returns the container's full ID, or null if there is no container yet.</param>
    public static ContainerProcesses InCgroupOf(Func<string?> getId, TimeProvider time) => new(() =>
    {
        if (getId() is not { } id) return [];
        var (container, monitor) = (Encoding.ASCII.GetBytes(id), Encoding.ASCII.GetBytes($"conmon-{id}"));
        return ProcessEntry.EnumerateAll()
            .Select(static entry => entry.Key)
            .Where(process => ProcessMarker.ProcFileContains(process.Id, "cgroup", container) == true
                && ProcessMarker.ProcFileContains(process.Id, "cgroup", monitor) != true);
    }, time);

    /// <summary>Returns whether any process on the host is in a cgroup that is named after a container ID.</summary>
    public static bool ExistForAnyContainer() =>
        ProcessEntry.EnumerateAll().Any(static entry => !entry.IsZombie && ContainerId().IsMatch(ReadProcFile(entry.Key.Id, "cgroup")));

    /// <summary>Returns the text of a file in /proc/PID. It is empty if the process has exited or may not be inspected.</summary>
    public static string ReadProcFile(int process, string file)
    {
        try
        {
            return File.ReadAllText($"/proc/{process}/{file}");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }

    public static bool IsAlive(ProcessKey process) => ProcessEntry.Read(process.Id) is { IsZombie: false } entry && entry.Key == process;

    /// <summary>
    /// Searches the host and returns the processes, oldest first. A process that was found once is listed until it has exited, because an
    /// exiting process loses its cgroup (v1) and its parent before it has closed its files.
    /// </summary>
    public IReadOnlyList<ProcessKey> List()
    {
        ProcessKey[] found = [.. find()];
        lock (_gate)
            return _known = [.. found.Union(_known).Where(IsAlive).OrderBy(static each => each.Start).ThenBy(static each => each.Id)];
    }

    /// <summary>Returns the container's outermost cgroup (v2), or null if it has none.</summary>
    public ControlGroup? FindCgroupNamedAfter(string id)
    {
        const string Unified = "0::";
        if (!Exist || _known is not [var oldest, ..]) return null;
        var line = ReadProcFile(oldest.Id, "cgroup").Split('\n')
            .FirstOrDefault(static each => each.StartsWith(Unified, StringComparison.Ordinal));
        var names = line?[Unified.Length..].Split('/') ?? [];
        var own = Array.FindIndex(names, name => name.Contains(id, StringComparison.Ordinal));
        return own < 0 ? null : ControlGroup.FindByName(string.Join('/', names[..(own + 1)]));
    }

    /// <summary>Asks the container to stop, by sending SIGTERM to its oldest process.</summary>
    public void Terminate()
    {
        var processes = List();
        ProcessFamily.Signal(processes.Take(1), ProcessCalls.SignalTerminate);
        ProcessFamily.Signal(processes, ProcessCalls.SignalContinue);
    }

    public void Resume() => ProcessFamily.Signal(List(), ProcessCalls.SignalContinue);

    public void Kill() => ProcessFamily.Signal(List(), ProcessCalls.SignalKill);

    /// <summary>
    /// Kills the container without a search if its first process is known. The kernel then kills the rest of its PID namespace.
    /// </summary>
    public void KillQuickly() => ProcessFamily.Signal(IsOldestAlive ? _known : List(), ProcessCalls.SignalKill);

    /// <summary>Waits until no process is left, and kills the processes from the moment when <paramref name="mustKill"/> is true.</summary>
    public Task WaitUntilGoneAsync(Func<bool> mustKill) => time.PollUntilAsync(() =>
    {
        if (!Exist) return true;
        if (mustKill()) Kill();
        return false;
    }, PollInterval, CancellationToken.None);

    /// <summary>The polling interval for a container that is starting or stopping.</summary>
    public static TimeSpan PollInterval { get; } = TimeSpan.FromMilliseconds(25);

    [GeneratedRegex("[0-9a-f]{64}")]
    private static partial Regex ContainerId();
}
