// Runs first. Where a browser forbids site data, the other modules fail while they load, and the page would be blank.

try {
  localStorage.getItem("");
  sessionStorage.getItem("");
} catch (error) {
  document.getElementById("app").textContent = "This page needs cookies and site data. Allow them for this address, and load it again.";
  throw error;
}
