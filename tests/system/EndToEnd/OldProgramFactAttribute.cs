using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>A test in which a program from which operators come serves first; without it the test is skipped and says so.</summary>
public sealed class OldProgramFactAttribute : FactAttribute
{
    /// <summary>Decides at discovery.</summary>
    /// <param name="program">Its path without the first slash.</param>
    public OldProgramFactAttribute(string program)
    {
        if (Requirements.Missing([]) is { } reason) Skip = reason;
        else if (!File.Exists(Path.Combine(DocumentMachines.OldPrograms, program))) Skip = $"{program} is not in .build/old; as root ./test.sh fetches it from Debian's packages.";
        Timeout = TestLimitMilliseconds;
    }

    /// <summary>A test that hangs fails instead; none takes half a minute on a machine that has nothing else to do.</summary>
    private const int TestLimitMilliseconds = 300_000;
}
