using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>Tests that the Python SDK keeps its public names, signatures, defaults, exceptions and constants.</summary>
[Trait("Depth", "daemons")]
public sealed class PythonSdkTests
{
    [PythonFact]
    public void Python_package_keeps_its_public_interface()
    {
        var package = Path.Combine(ExecutablesUnderTest.RepositoryRoot, "clients/python/src/membership_client");

        var facts = ExternalCommand.Run("python3", ProgramsUnderTest.GetDataPath("python-surface.py"), package);

        ReleaseBaseline.AssertNothingRemoved("python-interface", facts.Split('\n', StringSplitOptions.RemoveEmptyEntries));
    }
}
