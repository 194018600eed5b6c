using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>A test with a program in Python; skipped, with the way to get it, where Debian's grpcio or the protobuf compiler is missing.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class PythonGrpcFactAttribute : FactAttribute
{
    public PythonGrpcFactAttribute()
    {
        var isThere = File.Exists(SampleRun.Python) && Command.Find("protoc") is not null && File.Exists("/usr/include/google/protobuf/descriptor.proto")
            && Command.Execute(SampleRun.Python, TimeSpan.FromSeconds(20), "-c", "import grpc").Code == 0;
        if (!isThere) Skip = "grpcio or the protobuf compiler is not installed (Debian: apt-get install python3-grpcio protobuf-compiler libprotobuf-dev).";
    }
}
