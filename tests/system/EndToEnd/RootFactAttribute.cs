using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Marks a test that needs root and the network tools. If they are missing, the test is skipped with a reason.</summary>
public sealed class RootFactAttribute : FactAttribute
{
    /// <summary>Decides during test discovery whether to skip the test.</summary>
    /// <param name="extraTools">Additional programs that the test needs, separated by spaces.</param>
    public RootFactAttribute(string extraTools = "")
    {
        if (NamespaceTestRequirements.DescribeMissing(extraTools.Split(' ', StringSplitOptions.RemoveEmptyEntries)) is { } reason)
            Skip = reason;
        Timeout = TestTimeoutMilliseconds;
    }

    /// <summary>The default timeout, which turns a hang into a failure. The tests that use it take less than half as long.</summary>
    private const int TestTimeoutMilliseconds = 120_000;
}
