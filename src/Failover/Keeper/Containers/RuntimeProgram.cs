namespace Membership.Keeper.Containers;

/// <summary>The program of a container runtime, which is looked up in the keeper's <c>PATH</c> each time it is needed.</summary>
internal sealed record RuntimeProgram(string Name)
{
    private const string DefaultSearchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

    /// <summary>The possible paths of the program, in search order.</summary>
    public string[] Candidates =>
    [
        .. (Environment.GetEnvironmentVariable("PATH") ?? DefaultSearchPath).Split(':')
            .Where(static directory => directory is ['/', ..])
            .Select(directory => Path.Combine(directory, Name)),
    ];

    public bool IsInstalled => Candidates.Any(File.Exists);

    /// <summary>Returns the program's path.</summary>
    /// <exception cref="ResourceException">The program is not installed.</exception>
    public string Locate() =>
        Candidates.FirstOrDefault(File.Exists) ?? throw new ResourceException($"{Name} is not installed on this node. Install it");
}
