namespace Membership.Cli.Tests;

/// <summary>A temporary directory for one test. Disposing it deletes the directory and its contents.</summary>
internal sealed class ScratchDirectory : IDisposable
{
    public string Folder { get; } = Directory.CreateTempSubdirectory("mbr-").FullName;

    public string this[string name] => Path.Combine(Folder, name);

    public void Dispose() => Directory.Delete(Folder, recursive: true);
}
