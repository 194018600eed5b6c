using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>
/// Marks a test that runs a Python gRPC client. If Debian's grpcio or the protobuf compiler is missing, the test is skipped with
/// installation instructions.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class PythonGrpcFactAttribute : FactAttribute
{
    public PythonGrpcFactAttribute()
    {
        var isInstalled = File.Exists(SampleProcess.Python) && ExternalCommand.FindExecutable("protoc") is not null
            && File.Exists("/usr/include/google/protobuf/descriptor.proto")
            && ExternalCommand.Execute(SampleProcess.Python, TimeSpan.FromSeconds(20), "-c", "import grpc").Code == 0;
        if (!isInstalled)
            Skip = "grpcio or the protobuf compiler is not installed (Debian: "
                + "apt-get install python3-grpcio protobuf-compiler libprotobuf-dev).";
    }
}
