using System.Globalization;
using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>
/// Finds the processes that keep mounts busy: by an open or mapped file, a bound Unix socket, or their program, working or root directory.
/// </summary>
/// <param name="mounts">The mounts, from any mount namespace.</param>
/// <param name="disk">
/// A device whose users count whichever mount they go through, including one that was unmounted lazily. Null for a share or a bind mount,
/// whose file system has other users.
/// </param>
internal sealed class MountUsers(IReadOnlyList<MountEntry> mounts, DeviceNumber? disk)
{
    private const int SocketInodeField = 6;
    private const int SocketPathField = 7;
    private const int MappedDeviceField = 3;

    private static readonly string[] ClusterPrograms = ["membershipd", "membershipd.dll", "membership-keeper", "membership-keeper.dll"];

    private readonly HashSet<int> _mountIds = [.. mounts.Select(static mount => mount.Id)];
    private readonly HashSet<DeviceNumber> _fileSystems = [.. mounts.Select(static mount => mount.FileSystem)];

    /// <summary>Returns whether a process must never be signalled: PID 1, a kernel thread, a keeper or a daemon. May block.</summary>
    public static bool IsProtected(ProcessKey process)
    {
        if (process.Id == 1 || process.Id == Environment.ProcessId) return true;
        if (FileStatus.Read($"/proc/{process.Id}")?.Owner != ProcessCalls.GetEffectiveUserId()) return false;   // Any user can fake a name.
        var arguments = ReadProcFile($"/proc/{process.Id}/cmdline").Split('\0');
        if (arguments is [""]) return ProcessEntry.Read(process.Id) is { Parent: 0 or 2 };
        return ClusterPrograms.Contains(Path.GetFileName(arguments[Path.GetFileName(arguments[0]) == "dotnet" ? 1 : 0]));
    }

    /// <summary>Names a process for a message.</summary>
    public static string Describe(ProcessKey process) => $"{ProgramOutput.Sanitize(ProcessEntry.ReadName(process.Id))} ({process.Id})";

    /// <summary>Lists the users among all processes of the host. May block.</summary>
    public IReadOnlyList<ProcessKey> List()
    {
        var sockets = ListBoundSockets();
        return [.. ProcessEntry.EnumerateAll().Select(static entry => entry.Key).Where(process => IsUser($"/proc/{process.Id}", sockets))];
    }

    private bool IsUser(string process, HashSet<ulong> sockets) =>
        ((string[])[$"{process}/cwd", $"{process}/root", $"{process}/exe"]).Concat(ListDescriptors(process)).Concat(ListMappings(process))
            .Any(link => FileStatus.Read(link) is { } file
                && (file.FileSystem == disk || (file.MountId is { } id && _mountIds.Contains(id))
                    || (file.IsSocket && sockets.Contains(file.Inode))));

    private static string[] ListDescriptors(string process)
    {
        try
        {
            // Listing fd itself would make .NET follow each link, and so wait for every hung file system.
            return [.. Directory.EnumerateFiles($"{process}/fdinfo").Select(path => $"{process}/fd/{Path.GetFileName(path)}")];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];   // The process has exited.
        }
    }

    /// <summary>Returns the links to those files that a process has mapped from one of the file systems.</summary>
    private IEnumerable<string> ListMappings(string process)
    {
        foreach (var line in ReadProcFile($"{process}/maps").Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            var fields = line.Split(' ', MappedDeviceField + 2);
            var device = DeviceNumber.Parse(fields[MappedDeviceField], NumberStyles.AllowHexSpecifier);
            if (device != disk && !_fileSystems.Contains(device)) continue;
            // The names in map_files have no leading zeros.
            yield return $"{process}/map_files/{string.Join('-', fields[0].Split('-').Select(static address => address.TrimStart('0')))}";
        }
    }

    /// <summary>Returns the inode numbers of the Unix sockets whose files are on the mounts.</summary>
    private HashSet<ulong> ListBoundSockets()
    {
        var table = MountTable.Read();
        return
        [
            .. from line in ReadProcFile("/proc/net/unix").Split('\n')
               let fields = line.Split(' ', SocketPathField + 1, StringSplitOptions.RemoveEmptyEntries)
               where fields.Length > SocketPathField && fields[SocketPathField][0] == '/'
               where table.FindContaining(fields[SocketPathField]) is { } mount && _mountIds.Contains(mount.Id)
               select ulong.TryParse(fields[SocketInodeField], CultureInfo.InvariantCulture, out var inode) ? inode : 0,
        ];
    }

    /// <summary>Returns an empty text if the process has exited.</summary>
    private static string ReadProcFile(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }
}
