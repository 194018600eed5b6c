using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>
/// Marks a test that needs an unpacked product such as keepalived. If the product is missing, the test is skipped with a reason.
/// </summary>
public sealed class LegacyProductFactAttribute : FactAttribute
{
    /// <summary>Decides during test discovery whether to skip the test.</summary>
    /// <param name="program">The path of the product's executable, without the leading slash.</param>
    public LegacyProductFactAttribute(string program)
    {
        if (NamespaceTestRequirements.DescribeMissing([]) is { } reason) Skip = reason;
        else if (!File.Exists(Path.Combine(DebianPackageSets.Locate("legacy"), program)))
            Skip = $"{program} is not unpacked. Run as root: tests/system/unpack-packages.sh legacy";
        Timeout = TestTimeoutMilliseconds;
    }

    /// <summary>The timeout that turns a hang into a failure. On an idle host, each of these tests takes less than 30 s.</summary>
    private const int TestTimeoutMilliseconds = 300_000;
}
