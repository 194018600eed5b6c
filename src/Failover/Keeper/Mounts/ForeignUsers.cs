using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>Finds the processes that use a file system although the cluster did not start them, such as a restore or a shell.</summary>
/// <param name="listOwnProcesses">Returns the PIDs of all resources' processes. May block.</param>
internal sealed class ForeignUsers(Func<HashSet<int>> listOwnProcesses, TimeProvider time)
{
    private const int NamedProcessesMax = 3;

    private static readonly TimeSpan SearchTimeout = TimeSpan.FromSeconds(30);

    private readonly BlockingCalls _calls = new(time);

    /// <summary>Returns a sentence that names such processes or says why they are unknown, or null if there are none.</summary>
    public async Task<string?> DescribeAsync(IReadOnlyList<string> mountPoints)
    {
        try
        {
            foreach (var path in mountPoints)
            {
                var names = await _calls.RunAsync($"the list of users of {path}", () => Name(path), SearchTimeout, CancellationToken.None);
                if (names is not null) return $"{path} is in use by {names}, which the cluster did not start";
            }

            return null;
        }
        catch (ResourceException e)
        {
            return e.Message;
        }
    }

    /// <summary>Leaves out the children of other users, so that the text stays the same while a script runs.</summary>
    private string? Name(string mountPoint)
    {
        var users = ListUsers(mountPoint).Where(static process => !MountUsers.IsProtected(process)).ToList();
        if (users.Count == 0) return null;
        var own = listOwnProcesses();

        // Read last, because a resource's process that has exited meanwhile is not among the own ones.
        var foreign = users.Where(process => !own.Contains(process.Id)).Select(static process => ProcessEntry.Read(process.Id))
            .OfType<ProcessEntry>().Where(static entry => !entry.IsZombie).ToDictionary(static entry => entry.Key.Id);
        var parents = foreign.Values.Where(entry => !foreign.ContainsKey(entry.Parent)).OrderBy(static entry => entry.Key.Start).ToList();
        if (parents.Count == 0) return null;
        return string.Join(", ", parents.Take(NamedProcessesMax).Select(static entry => MountUsers.Describe(entry.Key)))
            + (parents.Count > NamedProcessesMax ? " and others" : "");
    }

    /// <summary>Includes the users that reach the same files through another mount or mount namespace.</summary>
    private static IReadOnlyList<ProcessKey> ListUsers(string mountPoint)
    {
        var table = MountTable.Read();
        if (table.FindAt(mountPoint) is not { } mount) return [];
        bool ShowsSameFiles(MountEntry other) => other.FileSystem == mount.FileSystem && MountTable.IsWithin(other.Root, mount.Root);
        var tables = MountNamespace.ListOthers().Select(static each => each.Table).Prepend(table);
        List<MountEntry> mounts = [.. tables.SelectMany(each => each.Entries.Where(ShowsSameFiles))];
        return new MountUsers(mounts, disk: mount.Root == "/" ? mount.FileSystem : null).List();
    }
}
