using System.Globalization;
using System.Text;
using Membership.Linux;

namespace Membership.Daemon.State;

/// <summary>
/// A random number that lasts as long as the state directory. A database stores it beside its data, and so notices that the directory
/// was deleted, as it is when a host is restored from a backup.
/// </summary>
internal static class StateDirectoryId
{
    /// <summary>Returns the number, and creates it at the first call. Returns 0 if the disk fails.</summary>
    public static ulong Read(string stateDirectory, Action onDiskError)
    {
        var path = Path.Join(stateDirectory, "id");
        try
        {
            if (File.Exists(path) && ulong.TryParse(File.ReadAllText(path), CultureInfo.InvariantCulture, out var known)) return known;
            var id = (ulong)Random.Shared.NextInt64(1, long.MaxValue);
            var text = string.Create(CultureInfo.InvariantCulture, $"{id}\n");
            new AtomicFile(path, Durability.PowerLoss).Write(Encoding.ASCII.GetBytes(text));
            return id;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            onDiskError();
            return 0;
        }
    }
}
