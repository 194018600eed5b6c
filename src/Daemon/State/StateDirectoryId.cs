using System.Globalization;
using System.Text;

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
            using (var file = File.Create($"{path}.new"))
            {
                file.Write(Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{id}\n")));
                file.Flush(flushToDisk: true);
            }

            File.Move($"{path}.new", path, overwrite: true);
            return id;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            onDiskError();
            return 0;
        }
    }
}
