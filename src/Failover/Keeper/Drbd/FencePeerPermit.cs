using System.Text;
using Membership.Linux;

namespace Membership.Keeper.Drbd;

/// <summary>
/// The file through which the keeper answers <c>drbd-fence-peer</c>. It is DRBD's wait set, and outlasts a keeper restart.
/// </summary>
internal sealed class FencePeerPermit(string keeperDirectory, string resource)
{
    private const string Alone = "alone";

    private readonly string _path = Path.Join(keeperDirectory, "drbd", resource);

    /// <summary>The copy has the primary role. DRBD may not know that yet, if it is disconnected and the primary is closed.</summary>
    public bool HasRole => File.Exists(_path);

    /// <summary>The cluster has recorded that the peer must not be promoted.</summary>
    public bool MayWriteAlone => HasRole && File.ReadAllText(_path).Trim() == Alone;

    /// <param name="mayWriteAlone">Writes go on without the peer. Otherwise they stay frozen while it is disconnected.</param>
    public void Set(bool mayWriteAlone)
    {
        Directory.CreateDirectory(Path.Join(keeperDirectory, "drbd"));
        new AtomicFile(_path, Durability.ProcessCrash) { TemporaryPath = $"{_path}~" }
            .Write(Encoding.ASCII.GetBytes($"{(mayWriteAlone ? Alone : "waiting")}\n"));
    }

    public void Remove()
    {
        if (HasRole) File.Delete(_path);
    }
}
