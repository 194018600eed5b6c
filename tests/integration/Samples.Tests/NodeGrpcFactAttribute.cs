using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>Marks a test that runs a Node.js gRPC client, and skips it if Node.js or grpc-js is missing.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class NodeGrpcFactAttribute : FactAttribute
{
    internal static readonly string Modules = Path.Combine(ExecutablesUnderTest.RepositoryRoot, ".build/interop/node_modules");

    public NodeGrpcFactAttribute()
    {
        if (ExternalCommand.FindExecutable("node") is null || !Directory.Exists(Modules))
            Skip = "Node.js or grpc-js is not installed (./test.sh daemons installs grpc-js).";
    }
}
