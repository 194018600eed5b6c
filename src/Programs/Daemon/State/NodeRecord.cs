using System.Globalization;
using System.Text;
using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.State;

/// <summary>The file in the state directory that says which node has used it, so that the daemon need not guess again.</summary>
internal sealed record NodeRecord(string Cluster, NodeId Id, string Name)
{
    /// <summary>Returns null if the file is missing or damaged.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static NodeRecord? Read(string stateDirectory) =>
        File.Exists(GetPath(stateDirectory))
        && File.ReadAllText(GetPath(stateDirectory)).Split(' ', '\n') is ["cluster", var cluster, "node", var id, var name, ..]
        && ushort.TryParse(id, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? new NodeRecord(cluster, new NodeId(number), name)
            : null;

    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Write(string stateDirectory)
    {
        if (Read(stateDirectory) == this) return;
        new AtomicFile(GetPath(stateDirectory), Durability.PowerLoss) { Mode = AtomicFile.OwnerOnly }
            .Write(Encoding.UTF8.GetBytes($"cluster {Cluster}\nnode {Id} {Name}\n"));
    }

    private static string GetPath(string stateDirectory) => Path.Join(stateDirectory, "identity");
}
