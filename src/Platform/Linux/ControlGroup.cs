using System.Globalization;
using Microsoft.Win32.SafeHandles;

namespace Membership.Linux;

/// <summary>A cgroup (v2). A process started in it stays in it, regardless of what happens to its parent, session or environment.</summary>
/// <remarks>
/// Creating one requires write access to the process's own cgroup. Root, <c>systemd --user</c> services and units with <c>Delegate=yes</c>
/// have it. In most containers no process does.
/// </remarks>
public sealed class ControlGroup
{
    private const string ProcsFile = "cgroup.procs";
    private const string FileSystemType = "cgroup2";

    /// <summary>The value that, written to <c>cgroup.procs</c>, moves the writing process itself.</summary>
    private const string CurrentProcess = "0";

    /// <summary>The cgroup2 mount point and the directory of this process's cgroup, or null if cgroup v2 is unavailable.</summary>
    private static readonly (string Root, string Own)? Hierarchy = FindHierarchy();

    /// <summary>The interval between removal attempts. A reaped process can remain in its cgroup for a moment.</summary>
    private static readonly TimeSpan RemovalRetryInterval = TimeSpan.FromMilliseconds(5);
    private const int RemovalAttemptsMax = 40;

    private ControlGroup(string path) => Path = path;

    /// <summary>The cgroup's directory in the cgroup2 file system.</summary>
    public string Path { get; }

    /// <summary>The cgroup's path relative to the mount point, by which any process on the host can find it.</summary>
    // An instance exists only if cgroup2 is mounted.
    public string RelativePath => System.IO.Path.GetRelativePath(Hierarchy!.Value.Root, Path);

    /// <summary>Whether the cgroup contains any process.</summary>
    /// <exception cref="IOException">The cgroup no longer exists.</exception>
    public bool IsPopulated => File.ReadLines(System.IO.Path.Combine(Path, "cgroup.events")).Contains("populated 1");

    /// <summary>
    /// Whether the cgroup contains any process. Unlike <see cref="IsPopulated"/>, it is false if the cgroup no longer exists.
    /// </summary>
    public bool HasProcesses
    {
        get
        {
            try
            {
                return IsPopulated;
            }
            catch (IOException)
            {
                return false;
            }
        }
    }

    /// <summary>Whether the cgroup has been told to freeze. False if it no longer exists.</summary>
    public bool IsFrozen
    {
        get
        {
            try
            {
                return File.ReadAllText(FreezeFilePath) is ['1', ..];
            }
            catch (IOException)
            {
                return false;
            }
        }
    }

    private string FreezeFilePath => System.IO.Path.Combine(Path, "cgroup.freeze");

    /// <summary>Freezes or thaws the cgroup and its descendants. Returns false if the kernel refuses.</summary>
    /// <remarks>A process that is in a system call when it is frozen completes that call first, as it would if it were killed.</remarks>
    public bool TrySetFrozen(bool isFrozen)
    {
        try
        {
            using var file = File.OpenHandle(FreezeFilePath, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
            RandomAccess.Write(file, isFrozen ? "1"u8 : "0"u8, fileOffset: 0);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Creates a cgroup below this process's own. Returns null if that is not possible.</summary>
    /// <param name="prefix">The name prefix, which identifies the cgroup's purpose.</param>
    /// <param name="id">An ID that is unique among this process's cgroups with that prefix.</param>
    public static ControlGroup? TryCreate(string prefix, ulong id = 0)
    {
        if (Hierarchy is not var (_, own)) return null;
        try
        {
            var group = new ControlGroup(System.IO.Path.Combine(own, $"{prefix}{Environment.ProcessId}-{id}"));
            Directory.CreateDirectory(group.Path);
            return group;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Returns the existing cgroup at a directory, or null if it no longer exists.</summary>
    public static ControlGroup? Find(string? path) =>
        path is not null && File.Exists(System.IO.Path.Combine(path, ProcsFile)) ? new ControlGroup(path) : null;

    /// <summary>Returns the cgroup with a name supplied by another process, or null if there is none.</summary>
    public static ControlGroup? FindByName(string name) =>
        Hierarchy is var (root, _) && !name.Split('/').Contains("..") ? Find(System.IO.Path.Join(root, name)) : null;

    /// <summary>
    /// Opens <c>cgroup.kill</c>. Writing 1 to it kills every process in the cgroup. Only a process permitted to do that can open it.
    /// </summary>
    /// <exception cref="IOException">The kernel is older than Linux 5.14.</exception>
    /// <exception cref="UnauthorizedAccessException">This process is not permitted to kill the cgroup.</exception>
    public SafeFileHandle OpenKillFile() => File.OpenHandle(KillFilePath, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);

    /// <summary>The path of the cgroup's <c>cgroup.kill</c> file.</summary>
    public string KillFilePath => System.IO.Path.Combine(Path, "cgroup.kill");

    /// <summary>
    /// Runs a callback whose child processes start in this cgroup. Calls must not overlap, because the whole calling process temporarily
    /// joins the cgroup.
    /// </summary>
    public T SpawnInside<T>(Func<T> start)
    {
        var original = Hierarchy!.Value.Own;   // Resolve the original cgroup before leaving it. It exists, because this one is below it.
        var hasEntered = TryMoveSelfInto(Path);
        try
        {
            return start();
        }
        finally
        {
            if (hasEntered) _ = TryMoveSelfInto(original);
        }
    }

    /// <summary>Returns the PIDs in the cgroup and its descendants, excluding this process.</summary>
    public IReadOnlyList<int> ListProcessIds()
    {
        try
        {
            var own = File.ReadLines(System.IO.Path.Combine(Path, ProcsFile))
                .Select(static line => int.Parse(line, CultureInfo.InvariantCulture));
            return
            [
                .. own.Where(static process => process != Environment.ProcessId),
                .. Directory.GetDirectories(Path).SelectMany(static inner => new ControlGroup(inner).ListProcessIds()),
            ];
        }
        catch (IOException)
        {
            return [];   // A cgroup that was removed was empty.
        }
    }

    /// <summary>Returns the cgroup's processes as keys that are safe against PID reuse.</summary>
    public IReadOnlyList<ProcessKey> ListProcessKeys()
    {
        var found = ListProcessIds().Select(ProcessEntry.Read).OfType<ProcessEntry>().ToList();
        var still = ListProcessIds().ToHashSet();   // List again: a process that reused a PID in between is not in the cgroup.
        return [.. found.Where(entry => still.Contains(entry.Key.Id)).Select(static entry => entry.Key)];
    }

    /// <summary>
    /// Removes cgroups with the given prefix whose creating process no longer exists. Cgroups that still contain processes are kept.
    /// </summary>
    /// <param name="except">The directories of cgroups to keep because they are being adopted.</param>
    public static void RemoveAbandoned(string prefix, IReadOnlyCollection<string?> except)
    {
        if (Hierarchy is not var (_, own)) return;
        foreach (var path in Directory.EnumerateDirectories(own, $"{prefix}*"))
        {
            var creatorId = System.IO.Path.GetFileName(path)[prefix.Length..].Split('-')[0];
            if (!except.Contains(path) && int.TryParse(creatorId, CultureInfo.InvariantCulture, out var process)
                && ProcessEntry.Read(process) is null)
                _ = new ControlGroup(path).TryRemove();
        }
    }

    /// <summary>Removes the cgroup, which should be empty, retrying briefly.</summary>
    public void Remove()
    {
        for (var tries = 1; !TryRemove() && tries < RemovalAttemptsMax; tries++) Thread.Sleep(RemovalRetryInterval);
    }

    /// <inheritdoc cref="Remove"/>
    public async Task RemoveAsync(TimeProvider time)
    {
        for (var tries = 1; !TryRemove() && tries < RemovalAttemptsMax; tries++) await Task.Delay(RemovalRetryInterval, time);
    }

    /// <summary>Tries to remove the cgroup and its descendants. Returns false if it still contains processes.</summary>
    private bool TryRemove()
    {
        try
        {
            foreach (var inner in Directory.GetDirectories(Path)) _ = new ControlGroup(inner).TryRemove();
            Directory.Delete(Path);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return !Directory.Exists(Path);
        }
    }

    private static bool TryMoveSelfInto(string group)
    {
        try
        {
            File.WriteAllText(System.IO.Path.Combine(group, ProcsFile), CurrentProcess);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static (string Root, string Own)? FindHierarchy()
    {
        try
        {
            var group = File.ReadLines("/proc/self/cgroup")
                .FirstOrDefault(static line => line.StartsWith("0::/", StringComparison.Ordinal));
            if (group is null) return null;

            // mountinfo fields, see proc(5): ID, parent ID, device, root, mount point, options, "-", file system type, ...
            // It also lists mounts that a later one has covered, as in a container.
            foreach (var fields in File.ReadLines("/proc/self/mountinfo").Select(static line => line.Split(' ')))
            {
                var own = System.IO.Path.Join(fields[4], group["0::".Length..]);
                if (fields[Array.IndexOf(fields, "-") + 1] == FileSystemType && File.Exists(System.IO.Path.Combine(own, ProcsFile)))
                    return (fields[4], own);
            }

            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
