package shim;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsResponseData.DeleteAclsFilterResult;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.CreateAclsResponse;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;

/** Stands for Authorizer. Changes go to the node as requests. */
record AuthorizerView(Node node) implements Fake.View {
    List<AclBinding> acls(AclBindingFilter filter) throws IOException {
        Collection<StandardAcl> all = node.metadata.image().acls().acls().values();
        return all.stream().map(StandardAcl::toBinding).filter(filter::matches).toList();
    }

    List<CompletableFuture<AclCreateResult>> createAcls(AuthorizableRequestContext context, List<AclBinding> acls)
            throws IOException {
        CreateAclsRequestData request = new CreateAclsRequestData();
        request.setCreations(acls.stream().map(CreateAclsRequest::aclCreation).toList());
        CreateAclsResponse response = node.ask(new CreateAclsRequest.Builder(request), CreateAclsResponse.class);
        return response.results().stream()
            .map(result -> new AclCreateResult(Errors.forCode(result.errorCode()).exception()))
            .map(CompletableFuture::completedFuture)
            .toList();
    }

    List<CompletableFuture<AclDeleteResult>> deleteAcls(
            AuthorizableRequestContext context, List<AclBindingFilter> filters) throws IOException {
        DeleteAclsRequestData request = new DeleteAclsRequestData();
        request.setFilters(filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList());
        DeleteAclsResponse response = node.ask(new DeleteAclsRequest.Builder(request), DeleteAclsResponse.class);
        return response.filterResults().stream()
            .map(AuthorizerView::deleted)
            .map(CompletableFuture::completedFuture)
            .toList();
    }

    private static AclDeleteResult deleted(DeleteAclsFilterResult result) {
        Errors error = Errors.forCode(result.errorCode());
        if (error != Errors.NONE) {
            return new AclDeleteResult(error.exception());
        }
        return new AclDeleteResult(result.matchingAcls().stream()
            .map(DeleteAclsResponse::aclBinding)
            .map(AclDeleteResult.AclBindingDeleteResult::new)
            .toList());
    }
}
