using Membership.Namespaces;

namespace Membership.EndToEnd;

/// <summary>The folders that <c>tests/system/unpack-packages.sh</c> and <c>unpack-postgresql.sh</c> fill.</summary>
internal static class DebianPackageSets
{
    public static string Locate(string set) => Path.Combine(ExecutablesUnderTest.RepositoryRoot, ".build/debian", set);
}
