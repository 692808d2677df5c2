//! The requests to an OpenID provider. The `openidconnect` crate builds them, and verifies the ID tokens.

use std::error::Error;
use std::time::Duration;

use axum::http::header;
use futures_util::future::BoxFuture;
use openidconnect::core::{
    CoreAuthDisplay, CoreAuthPrompt, CoreAuthenticationFlow, CoreClientAuthMethod, CoreErrorResponseType,
    CoreGenderClaim, CoreJsonWebKey, CoreJweContentEncryptionAlgorithm, CoreJwsSigningAlgorithm, CoreProviderMetadata,
    CoreRevocableToken, CoreRevocationErrorResponse, CoreTokenIntrospectionResponse, CoreTokenType,
};
use openidconnect::{
    AdditionalClaims, AsyncHttpClient, AuthType, AuthorizationCode, ClientId, ClientSecret, CsrfToken,
    EmptyExtraTokenFields, EndpointMaybeSet, EndpointNotSet, EndpointSet, HttpRequest, HttpResponse, IdTokenFields,
    IssuerUrl, Nonce, OAuth2TokenResponse, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, RefreshToken,
    RequestTokenError, Scope, StandardErrorResponse, StandardTokenResponse, TokenResponse, UserInfoClaims,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::Url;

use crate::hosting::services::ServiceError;
use crate::outbound::Outbound;
use gaggle_base::id::UserId;
use gaggle_base::topology::{Sso, is_protected};
use gaggle_client::v2::{key_of, sso};
use gaggle_node::files::http_client::with_causes;

/// How long one request may take, and how large its response may be.
const TIME_MAX: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// The longest refresh token, which must fit in a record.
const TOKEN_BYTES_MAX: usize = 8 << 10;
/// The scope that asks for a refresh token.
const OFFLINE: &str = "offline_access";

/// The claims beyond the standard ones.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct MoreClaims {
    groups: Option<Value>,
}

impl AdditionalClaims for MoreClaims {}

impl MoreClaims {
    /// Some providers send a single group without a list.
    fn groups(&self) -> Option<Vec<String>> {
        let claim = self.groups.as_ref()?;
        let all = claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice);
        all.iter().map(|group| group.as_str().map(str::to_owned)).collect()
    }
}

type Tokens = StandardTokenResponse<
    IdTokenFields<
        MoreClaims,
        EmptyExtraTokenFields,
        CoreGenderClaim,
        CoreJweContentEncryptionAlgorithm,
        CoreJwsSigningAlgorithm,
    >,
    CoreTokenType,
>;
type TokenError = StandardErrorResponse<CoreErrorResponseType>;
type Client = openidconnect::Client<
    MoreClaims,
    CoreAuthDisplay,
    CoreGenderClaim,
    CoreJweContentEncryptionAlgorithm,
    CoreJsonWebKey,
    CoreAuthPrompt,
    TokenError,
    Tokens,
    CoreTokenIntrospectionResponse,
    CoreRevocableToken,
    CoreRevocationErrorResponse,
    EndpointSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointMaybeSet,
    EndpointMaybeSet,
>;

/// The gateway's HTTP client, in the form that the crate takes.
struct Http;

impl<'c> AsyncHttpClient<'c> for Http {
    type Error = ServiceError;
    type Future = BoxFuture<'c, Result<HttpResponse, ServiceError>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(async move {
            let (parts, body) = request.into_parts();
            let url = Url::parse(&parts.uri.to_string()).ok().filter(is_protected);
            let url = url.ok_or_else(|| ServiceError::refusal("one of its endpoints has no HTTPS"))?;
            let outbound = Outbound::for_configured_server(None, TIME_MAX);
            let fetched = outbound.request(parts.method, url, (parts.headers, body), RESPONSE_BYTES_MAX).await;
            let fetched = ServiceError::check(fetched, RESPONSE_BYTES_MAX)?;

            let mut response = HttpResponse::new(fetched.body);
            *response.status_mut() = fetched.status;
            response
                .headers_mut()
                .extend(fetched.headers.get(header::CONTENT_TYPE).map(|kind| (header::CONTENT_TYPE, kind.clone())));
            Ok(response)
        })
    }
}

/// Why the provider has said nothing about a user.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    /// The code or the refresh token is not valid any more.
    #[error("the provider does not accept this login any more")]
    InvalidGrant,
    #[error(transparent)]
    Service(#[from] ServiceError),
}

/// Describes an error of the crate. It is an outage if a request has failed as one.
fn failed(step: &str, error: &(dyn Error + 'static)) -> ServiceError {
    let mut causes = std::iter::successors(Some(error), |error| (*error).source());
    match causes.find_map(|cause| cause.downcast_ref::<ServiceError>()) {
        Some(cause) if cause.is_refusal => ServiceError::refusal(format!("{step}: {cause}")),
        Some(cause) => ServiceError::outage(format!("{step}: {cause}")),
        None => ServiceError::refusal(format!("{step}: {}", with_causes(error))),
    }
}

/// The description of an error may quote a token, and so may an error of parsing. Neither is kept.
fn token_failure(error: RequestTokenError<ServiceError, TokenError>) -> Failure {
    match error {
        RequestTokenError::ServerResponse(error) if *error.error() == CoreErrorResponseType::InvalidGrant => {
            Failure::InvalidGrant
        }
        RequestTokenError::ServerResponse(error) => {
            ServiceError::refusal(format!("its token endpoint responds with {}", error.error())).into()
        }
        RequestTokenError::Request(error) => failed("its token endpoint", &error).into(),
        RequestTokenError::Parse(..) | RequestTokenError::Other(_) => {
            ServiceError::refusal("its token endpoint sends a malformed response or ID token").into()
        }
    }
}

/// What ties the provider's response to the browser that has begun the login.
#[derive(Serialize, Deserialize)]
pub(super) struct Secrets {
    pub(super) state: String,
    nonce: String,
    verifier: String,
    /// Another gateway may have another address.
    redirect_uri: Url,
}

/// What the provider says about a user.
pub(super) struct Person {
    /// The hash of the issuer and the subject.
    pub(super) identity: UserId,
    /// `None` if the claim is absent, which does not mean that there are none.
    pub(super) groups: Option<Vec<String>>,
    pub(super) username: Option<String>,
    pub(super) name: Option<String>,
    /// An address that the provider has verified.
    pub(super) email: Option<String>,
    /// When the user last proved to be present, in seconds since 1970.
    pub(super) authenticated: Option<i64>,
    pub(super) refresh_token: Option<String>,
}

/// The response to a refresh. Its token replaces the one that was sent, even if its claims cannot be read.
pub(super) struct Refreshed {
    pub(super) refresh_token: Option<String>,
    pub(super) groups: Result<Option<Vec<String>>, ServiceError>,
}

/// When the provider asks for credentials.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Prompt {
    IfNeeded,
    /// A session there does not count.
    Always,
}

/// A provider, as its discovery document describes it now.
pub(super) struct Provider<'a> {
    config: &'a Sso,
    client: Client,
    supported_scopes: Vec<String>,
}

/// The hash of the site's registration at its provider.
pub(super) fn client_key(config: &Sso) -> UserId {
    key_of(format!("{}\0{}", config.issuer, config.client_id))
}

impl<'a> Provider<'a> {
    pub(super) async fn discover(config: &'a Sso) -> Result<Self, ServiceError> {
        let issuer = IssuerUrl::new(config.issuer.clone()).map_err(ServiceError::refusal)?;
        let metadata = CoreProviderMetadata::discover_async(issuer, &Http).await;
        let metadata = metadata.map_err(|error| failed("its discovery document", &error))?;
        if !is_protected(metadata.authorization_endpoint().url()) {
            return Err(ServiceError::refusal("its login page has no HTTPS"));
        }

        let supported_scopes =
            metadata.scopes_supported().into_iter().flatten().map(|scope| scope.to_string()).collect();
        let methods = metadata.token_endpoint_auth_methods_supported();
        let takes_basic = methods.is_none_or(|methods| methods.contains(&CoreClientAuthMethod::ClientSecretBasic));
        let secret = ClientSecret::new(config.client_secret.clone());
        let client = Client::from_provider_metadata(metadata, ClientId::new(config.client_id.clone()), Some(secret));
        let client = client.set_auth_type(if takes_basic { AuthType::BasicAuth } else { AuthType::RequestBody });
        Ok(Self { config, client, supported_scopes })
    }

    /// A provider may reject a scope that it does not list.
    fn scopes(&self) -> Vec<String> {
        let listed = [OFFLINE].into_iter().chain(self.config.uses_groups().then_some("groups"));
        let listed = listed.filter(|scope| self.supported_scopes.iter().any(|known| known == scope));
        let configured = self.config.scopes.iter().map(String::as_str).filter(|scope| *scope != "openid");
        let all =
            std::collections::BTreeSet::from_iter(["profile", "email"].into_iter().chain(listed).chain(configured));
        all.into_iter().map(str::to_owned).collect()
    }

    /// The URL of the provider's login page.
    pub(super) fn login_url(&self, redirect_uri: Url, prompt: Prompt) -> (Url, Secrets) {
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let scopes = self.scopes();
        let flow = CoreAuthenticationFlow::AuthorizationCode;
        let mut request = self.client.authorize_url(flow, CsrfToken::new_random, Nonce::new_random);
        // The standard demands consent for a refresh token. Entra ID does not, and its tenants may forbid users to give it.
        if scopes.iter().any(|scope| scope == OFFLINE) && !self.config.issuer.contains("//login.microsoftonline.") {
            request = request.add_prompt(CoreAuthPrompt::Consent);
        }
        if prompt == Prompt::Always {
            request = request.add_prompt(CoreAuthPrompt::Login).set_max_age(Duration::ZERO);
        }

        let (url, state, nonce) = request
            .add_scopes(scopes.into_iter().map(Scope::new))
            .set_pkce_challenge(challenge)
            .set_redirect_uri(std::borrow::Cow::Owned(RedirectUrl::from_url(redirect_uri.clone())))
            .url();
        let nonce = nonce.secret().clone();
        (url, Secrets { state: state.into_secret(), nonce, verifier: verifier.into_secret(), redirect_uri })
    }

    /// Exchanges the code of a login, and verifies the ID token.
    pub(super) async fn identify(&self, code: String, secrets: Secrets) -> Result<Person, Failure> {
        let request = self.client.exchange_code(AuthorizationCode::new(code)).map_err(ServiceError::refusal)?;
        let request = request
            .set_pkce_verifier(PkceCodeVerifier::new(secrets.verifier))
            .set_redirect_uri(std::borrow::Cow::Owned(RedirectUrl::from_url(secrets.redirect_uri)));
        let tokens = request.request_async(&Http).await.map_err(token_failure)?;

        let id_token = tokens.id_token().ok_or_else(|| ServiceError::refusal("it sends no ID token"))?;
        let claims = id_token.claims(&self.client.id_token_verifier(), &Nonce::new(secrets.nonce));
        let claims = claims.map_err(|error| failed("its ID token is invalid", &error))?;
        let is_for_another = claims.authorized_party().is_some_and(|party| **party != self.config.client_id);
        if claims.subject().is_empty() || is_for_another {
            return Err(
                ServiceError::refusal("its ID token is invalid: it has no subject, or is for another client").into()
            );
        }

        let identity = self.identity(claims.subject());
        let groups = claims.additional_claims().groups();
        let is_complete = claims.preferred_username().is_some() && (groups.is_some() || !self.config.uses_groups());
        let info = if is_complete { None } else { self.user_info(&tokens, identity).await? };
        let info = info.as_ref();
        let verified = |email: Option<&openidconnect::EndUserEmail>, is_verified| {
            email.filter(|_| is_verified == Some(true)).map(|email| email.to_string())
        };
        Ok(Person {
            identity,
            groups: groups.or_else(|| info?.additional_claims().groups()),
            username: claims.preferred_username().or_else(|| info?.preferred_username()).map(|name| name.to_string()),
            name: claims.name().or_else(|| info?.name()).and_then(|name| name.get(None)).map(|name| name.to_string()),
            email: verified(claims.email(), claims.email_verified())
                .or_else(|| verified(info?.email(), info?.email_verified())),
            authenticated: claims.auth_time().map(|time| time.timestamp()),
            refresh_token: refresh_token(&tokens)?,
        })
    }

    /// Asks whether the user of a refresh token still exists, and in which groups.
    pub(super) async fn refresh(&self, token: &str, identity: UserId) -> Result<Refreshed, Failure> {
        let token = RefreshToken::new(token.to_owned());
        let request = self.client.exchange_refresh_token(&token).map_err(ServiceError::refusal)?;
        let tokens = request.request_async(&Http).await.map_err(token_failure)?;
        let groups =
            if self.config.uses_groups() { self.groups_after_refresh(&tokens, identity).await } else { Ok(None) };
        Ok(Refreshed { refresh_token: refresh_token(&tokens)?, groups })
    }

    async fn groups_after_refresh(
        &self,
        tokens: &Tokens,
        identity: UserId,
    ) -> Result<Option<Vec<String>>, ServiceError> {
        if let Some(id_token) = tokens.id_token() {
            let claims = id_token.claims(&self.client.id_token_verifier(), |_: Option<&Nonce>| Ok(()));
            let claims = claims.map_err(|error| failed("its ID token is invalid", &error))?;
            if self.identity(claims.subject()) != identity {
                return Err(ServiceError::refusal("its ID token is invalid: it is about somebody else"));
            }
            if let Some(groups) = claims.additional_claims().groups() {
                return Ok(Some(groups));
            }
        }
        Ok(self.user_info(tokens, identity).await?.and_then(|info| info.additional_claims().groups()))
    }

    /// The claims at `userinfo`, if the provider has that endpoint.
    async fn user_info(
        &self,
        tokens: &Tokens,
        identity: UserId,
    ) -> Result<Option<UserInfoClaims<MoreClaims, CoreGenderClaim>>, ServiceError> {
        let Ok(request) = self.client.user_info(tokens.access_token().clone(), None) else { return Ok(None) };
        let info: UserInfoClaims<_, _> =
            request.request_async(&Http).await.map_err(|error| failed("its userinfo endpoint", &error))?;
        if self.identity(info.subject()) != identity {
            return Err(ServiceError::refusal("its userinfo endpoint describes somebody else"));
        }
        Ok(Some(info))
    }

    fn identity(&self, subject: &str) -> UserId {
        sso::identity(&self.config.issuer, subject)
    }
}

fn refresh_token(tokens: &Tokens) -> Result<Option<String>, ServiceError> {
    match tokens.refresh_token().map(RefreshToken::secret) {
        Some(token) if token.len() > TOKEN_BYTES_MAX => {
            Err(ServiceError::refusal(format!("its refresh token is longer than {TOKEN_BYTES_MAX} bytes")))
        }
        token => Ok(token.cloned()),
    }
}
