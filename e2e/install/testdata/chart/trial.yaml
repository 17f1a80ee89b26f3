# The least that the chart needs.
image: reprise:0.7.0
insecure: true
spread: none
