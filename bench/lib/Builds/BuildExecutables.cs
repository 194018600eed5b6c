using Membership.Namespaces;

namespace Membership.Bench.Builds;

/// <summary>The paths of the executables of one build.</summary>
internal sealed record BuildExecutables(string DaemonPath, string CliPath)
{
    private static readonly string[] Programs = ["membershipd", "mbr", "membership-keeper"];

    /// <summary>The executables of this clone. They are rebuilt first if the sources are newer.</summary>
    public static BuildExecutables Current => new(ExecutablesUnderTest.DaemonPath, ExecutablesUnderTest.CliPath);

    /// <summary>The version that <c>mbr --version</c> prints.</summary>
    public string Version => ExternalCommand.Run(CliPath, "--version").Trim();

    /// <summary>Finds the executables in another clone of this repository.</summary>
    /// <exception cref="IncompleteBuildException">The directory is not a clone that has been built by running <c>./mbr</c>.</exception>
    public static BuildExecutables FromClone(string clone)
    {
        var built = Path.GetFullPath(Path.Combine(clone, ".build", "current"));
        if (!Directory.Exists(clone)) throw new IncompleteBuildException($"directory not found: {clone}");
        var missing = Programs.Where(program => !File.Exists(GetExecutablePath(built, program))).ToList();
        if (missing.Count > 0)
            throw new IncompleteBuildException(
                $"{built} lacks {string.Join(", ", missing)}. Run ./mbr once in {clone} to build it; "
                + $"that directory must be a clone of this repository");
        // Resolve the symbolic link, so that a later build in that clone does not affect the running benchmark.
        built = Directory.ResolveLinkTarget(built, returnFinalTarget: true)?.FullName ?? built;
        return new BuildExecutables(GetExecutablePath(built, Programs[0]), GetExecutablePath(built, Programs[1]));
    }

    private static string GetExecutablePath(string built, string program) => Path.Combine(built, program, program);
}

/// <summary>Thrown when a directory is not a clone with a complete build. The message names what is missing.</summary>
internal sealed class IncompleteBuildException(string message) : Exception(message);
