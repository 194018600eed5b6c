using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>A mount namespace other than the keeper's.</summary>
/// <param name="Member">The process through which the table was read.</param>
/// <param name="IsChrooted">Whether all processes are in a chroot, so that the table's paths are not those of the namespace.</param>
internal sealed record MountNamespace(IReadOnlyList<ProcessKey> Processes, int Member, bool IsChrooted, MountTable Table)
{
    /// <summary>Lists the other mount namespaces that have a process.</summary>
    public static IReadOnlyList<MountNamespace> ListOthers()
    {
        var own = ReadLink(Environment.ProcessId, "ns/mnt");
        return
        [
            .. ProcessEntry.EnumerateAll()
                .GroupBy(static entry => ReadLink(entry.Key.Id, "ns/mnt"), static entry => entry.Key)
                .Where(members => members.Key is not null && members.Key != own)
                .Select(static members => TryRead([.. members]))
                .OfType<MountNamespace>(),
        ];
    }

    private static MountNamespace? TryRead(List<ProcessKey> processes)
    {
        var index = processes.FindIndex(static process => ReadLink(process.Id, "root") == "/");
        var member = processes[Math.Max(index, 0)].Id;
        try
        {
            return new MountNamespace(processes, member, IsChrooted: index < 0, MountTable.Read(member));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;   // The process has exited. If the namespace lives on, the next round finds it.
        }
    }

    private static string? ReadLink(int process, string name) => FileCalls.ReadLink($"/proc/{process}/{name}");
}
