namespace Membership.EndToEnd.Diagnosis;

/// <summary>Simulated hosts whose power <see cref="FakeFenceDevices"/> can control.</summary>
internal interface IPoweredHosts
{
    IReadOnlyList<string> Names { get; }

    /// <summary>Creates a directory that all hosts can write to.</summary>
    string CreateSharedDirectory(string name);

    /// <summary>Writes a file to the disk of a host that has not booted yet.</summary>
    void WriteFile(string hostName, string path, string text, UnixFileMode mode);

    Task BootAsync(string hostName);

    /// <summary>Completes when all of the host's processes have ended.</summary>
    Task PowerOffAsync(string hostName);
}
