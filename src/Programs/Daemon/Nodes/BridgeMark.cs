using System.Text;
using Membership.Linux;

namespace Membership.Daemon.Nodes;

/// <summary>The file in the state directory that says that this node belongs to a bridge. It holds the path of the bridge.</summary>
internal sealed class BridgeMark(string stateDirectory)
{
    public string FilePath { get; } = Path.Join(stateDirectory, "corosync-bridge");

    public bool Exists => File.Exists(FilePath);

    /// <summary>False once the bridge has been uninstalled.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public bool IsProgramInstalled => File.Exists(File.ReadAllText(FilePath).TrimEnd('\n'));

    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Write(string program) => new AtomicFile(FilePath, Durability.PowerLoss).Write(Encoding.UTF8.GetBytes($"{program}\n"));

    public void Delete() => File.Delete(FilePath);
}
