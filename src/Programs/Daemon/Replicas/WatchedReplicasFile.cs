using System.Text;
using Membership.Linux;

namespace Membership.Daemon.Replicas;

/// <summary>Stores the watched replicas, so that a later daemon can vouch for those that ended while none ran.</summary>
/// <param name="warn">Called with the cause if the file cannot be read or written. Such replicas then need an operator.</param>
internal sealed class WatchedReplicasFile(string directory, Action<string> warn)
{
    private readonly string _path = Path.Combine(directory, "local-replicas");

    public IReadOnlyList<WatchedReplica> Read()
    {
        try
        {
            return File.Exists(_path) ? [.. File.ReadLines(_path).Select(WatchedReplica.Parse).OfType<WatchedReplica>()] : [];
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            warn(unreadable.Message);
            return [];
        }
    }

    public void Save(IEnumerable<WatchedReplica> replicas)
    {
        try
        {
            new AtomicFile(_path, Durability.PowerLoss) { Mode = AtomicFile.OwnerOnly }
                .Write(Encoding.UTF8.GetBytes(string.Concat(replicas.Select(static replica => replica.ToLine() + '\n'))));
        }
        catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
        {
            warn(unwritable.Message);
        }
    }
}
