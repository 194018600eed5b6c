using System.Security.Cryptography;
using Membership.Linux;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Daemon.Configuration;

/// <summary>The copy of the configuration file and of the keys from which a managed node starts. It is in the state directory.</summary>
/// <param name="FilePath">The configuration file that this copy stands for.</param>
/// <param name="Installed">The version of the content; null if the cluster has not committed any yet.</param>
/// <param name="Keys">The content of a key file.</param>
internal sealed record CommittedFiles(string FilePath, InstalledVersion? Installed, byte[] Content, string Keys)
{
    public const string FileName = "committed";

    private const byte Format = 1;

    /// <summary>Returns null if the state directory has no copy.</summary>
    /// <exception cref="InvalidDataException">The copy is damaged.</exception>
    public static CommittedFiles? Read(string stateDirectory)
    {
        var path = Path.Join(stateDirectory, FileName);
        if (!File.Exists(path)) return null;
        var reader = new StateReader(File.ReadAllBytes(path));
        var format = reader.ReadByte();
        var body = reader.ReadBlob();
        if (format != Format || !reader.ReadBlob().SequenceEqual(SHA256.HashData(body)) || !reader.IsComplete)
            throw new InvalidDataException($"{path} is damaged.");
        reader = new StateReader(body);
        return new(reader.ReadString(), InstalledVersion.Parse(reader.ReadString()), reader.ReadBlob().ToArray(), reader.ReadString());
    }

    /// <summary>Replaces the copy durably.</summary>
    public void Write(string stateDirectory)
    {
        var (body, file) = (new StateWriter(), new StateWriter());
        body.WriteString(FilePath);
        body.WriteString(Installed?.Format() ?? "");
        body.WriteBlob(Content);
        body.WriteString(Keys);
        file.WriteByte(Format);
        file.WriteBlob(body.ToArray());
        file.WriteBlob(SHA256.HashData(body.ToArray()));
        new AtomicFile(Path.Join(stateDirectory, FileName), Durability.PowerLoss) { Mode = AtomicFile.OwnerOnly }.Write(file.ToArray());
    }
}
