using System.Globalization;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>Unmounts mounts together with their submounts, in one mount namespace. It never unmounts lazily.</summary>
/// <param name="member">A process of the namespace, or null for the keeper's namespace.</param>
/// <param name="isSelected">Selects the mounts to remove.</param>
internal sealed class MountTreeRemover(MountCommandRunner commands, int? member, Func<MountEntry, bool> isSelected)
{
    /// <summary>The options that keep <c>mount</c> and <c>umount</c> from accessing a file system that may be hung.</summary>
    private readonly string[] _options =
        ["--no-canonicalize", .. member is { } id ? ["--namespace", id.ToString(CultureInfo.InvariantCulture)] : (string[])[]];

    /// <summary>Returns null once none of the mounts is left, and otherwise the reason why one remains.</summary>
    /// <param name="forces">Selects the mounts whose pending requests to a file server are aborted.</param>
    /// <param name="timeout">The time limit of each command.</param>
    /// <exception cref="IOException">The member process has exited.</exception>
    public async Task<string?> RemoveAsync(Func<MountEntry, bool> forces, TimeSpan timeout)
    {
        // The table is read again after each step, because an unmount can propagate to other mounts.
        for (MountEntry? removed = null; ;)
        {
            var table = MountTable.Read(member);
            var tree = table.ListWithSubmounts(isSelected);
            if (tree.Count == 0) return null;
            if (tree.Any(mount => mount.Id == removed?.Id)) return $"umount reported success, but {removed?.MountPoint} is still mounted";
            // Unmounting the root directory would make its file system read-only instead.
            if (tree.Any(static mount => mount.MountPoint == "/")) return "the file system is the root of a mount namespace";
            var leaf = tree.LastOrDefault(mount => IsVisible(table, mount) && !tree.Any(other => other.ParentId == mount.Id));
            if (leaf is null) return $"{tree[0].MountPoint} is hidden by a mount on one of its parent directories";
            if (await IsolateParentAsync(table, tree, leaf, timeout) is { IsSuccess: false } failed) return failed.ToString();
            string[] force = forces(leaf) ? ["--force", "--internal-only"] : member is null ? [] : ["--internal-only"];
            var result = await commands.RunAsync(["umount", .. _options, .. force, leaf.MountPoint], timeout, CancellationToken.None);
            if (!result.IsSuccess) return result.ToString();
            removed = leaf;
        }
    }

    private static bool IsVisible(MountTable table, MountEntry mount) => table.FindAt(mount.MountPoint)?.Id == mount.Id;

    /// <summary>
    /// Keeps an unmount from propagating to a mount that must stay. If /dev is bound into the file system, for example, unmounting the
    /// copy of /dev/pts would unmount the original too. Returns null if there is no such mount.
    /// </summary>
    private async Task<MountCommandResult?> IsolateParentAsync(
        MountTable table, IReadOnlyList<MountEntry> tree, MountEntry leaf, TimeSpan timeout) =>
        tree.FirstOrDefault(mount => mount.Id == leaf.ParentId) is { PeerGroup: { } peers } parent && IsVisible(table, parent)
        && table.Entries.Except(tree).Any(other => other.PeerGroup == peers)
            ? await commands.RunAsync(["mount", .. _options, "--make-slave", parent.MountPoint], timeout, CancellationToken.None)
            : null;
}
